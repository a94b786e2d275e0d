package sshconn

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSSHOptions_BeginNoSharedConnection(t *testing.T) {
	if options := sshOptions(); !slices.Contains(options, "ControlMaster=no") {
		t.Errorf("with %q, ssh may become the master of other sessions, and is killed at the end of the run", options)
	}
}

// Two hosts with one folder both find that it lacks the agent.
func TestBootstrap_KeepsTheAgentOfAnotherHost(t *testing.T) {
	const agent = "#!/bin/sh\necho started\n"
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	if _, err := io.WriteString(packer, agent); errors.Join(err, packer.Close()) != nil {
		t.Fatal("cannot pack the agent")
	}

	dir := t.TempDir()
	var finishers []func()
	for range 2 {
		sh := exec.CommandContext(t.Context(), "sh")
		input, inErr := sh.StdinPipe()
		output, outErr := sh.StdoutPipe()
		if err := errors.Join(inErr, outErr, sh.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = sh.Wait() })

		exchange := func(text, answer string) {
			_, err := io.WriteString(input, text)
			for said, b := "", []byte{0}; !strings.Contains(said, answer); said += string(b) {
				if _, readErr := output.Read(b); err != nil || readErr != nil {
					t.Fatalf("the host has said %q, want %q: %v", said, answer, errors.Join(err, readErr))
				}
			}
		}
		exchange(fmt.Sprintf("%shash=agent size=%d dir='%s'\n%s", prelude, len(agent), dir, bootstrap), answerPrefix+answerLacks)
		exchange(fmt.Sprintln(packed.Len()), answerPrefix+answerReads)
		finishers = append(finishers, func() { exchange(packed.String(), "started") })
	}

	var published []os.FileInfo
	for _, finish := range finishers {
		finish()
		info, err := os.Stat(filepath.Join(dir, "agent"))
		if err != nil {
			t.Fatal(err)
		}
		published = append(published, info)
	}
	if !os.SameFile(published[0], published[1]) {
		t.Error("the second host has replaced the file that the first runs")
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("the folder has %v: %v", files, err)
	}
}
