package main

// This file measures `distgear state import` and `state export`. A copy answers one request after the other meanwhile: of
// another state during the import, and of the exported one during the export.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

func (s *site) measureFiles(ctx context.Context) error {
	// A state with one session is the pattern of the file.
	small, err := s.startCopy(ctx, "DISTGEAR_STATE=small")
	if err != nil {
		return err
	}
	if err := small.request("add", 0, 1, 1); err != nil {
		return err
	}
	pattern, err := s.command(ctx, s.tool, "state", "export", "small").Output()
	if err != nil {
		return err
	}

	// The file is never stored: a disk would still be busy with it when the import begins.
	file, writer := io.Pipe()
	defer file.Close()
	go func() { writer.CloseWithError(s.writeFile(writer, string(pattern))) }()

	fmt.Println("| command | sessions | seconds | CPU of the hub, s | command, MiB | requests | median request, ms | slowest request, ms |")
	fmt.Println("|---|---|---|---|---|---|---|---|")
	importing := s.command(ctx, s.tool, "state", "import", "sessions", "--edited")
	importing.Stdin = file
	if err := s.measureCommand(importing, func() error { return small.request("visit", 0, 1, 1) }); err != nil {
		return err
	}
	return s.measureExport(ctx)
}

func (s *site) measureExport(ctx context.Context) error {
	large, err := s.startCopy(ctx)
	if err != nil {
		return err
	}
	if err := large.request("visit", s.sessions-1, 1, s.sessions); err != nil {
		return err
	}

	var lines lineCounter
	exporting := s.command(ctx, s.tool, "state", "export", "sessions")
	exporting.Stdout = &lines
	err = s.measureCommand(exporting, func() error { return large.request("visit", rand.IntN(s.sessions), 1, s.sessions) })
	if err == nil && int(lines) < s.sessions {
		err = fmt.Errorf("the export has %d lines", lines)
	}
	return err
}

type lineCounter int

func (c *lineCounter) Write(b []byte) (int, error) {
	*c += lineCounter(bytes.Count(b, []byte{'\n'}))
	return len(b), nil
}

// entryOfSession matches the line of a session, and has the parts around its key and its data.
var entryOfSession = regexp.MustCompile(`^(.*"key":")0{26}(".*"\$base64":")[^"]*(".*\n)$`)

// writeFile writes the export of the state small, with many sessions in place of its one. Their bytes are random.
func (s *site) writeFile(file io.Writer, pattern string) error {
	w, random, data := bufio.NewWriterSize(file, 1<<20), rand.NewChaCha8([32]byte{}), make([]byte, s.size)
	for line := range strings.Lines(pattern) {
		parts := entryOfSession.FindStringSubmatch(line)
		if parts == nil {
			_, _ = w.WriteString(line) // Flush reports a failure
			continue
		}
		for i := range s.sessions {
			_, _ = random.Read(data)
			key := uint64(i) * 0x9e3779b97f4a7c15 // as in the server
			fmt.Fprintf(w, "%s%026x%s%s%s", parts[1], key, parts[2], base64.StdEncoding.EncodeToString(data), parts[3])
		}
	}
	return w.Flush()
}

// measureCommand runs a command beside requests, and prints its row.
func (s *site) measureCommand(c *exec.Cmd, request func() error) error {
	began, cpu := time.Now(), cpuSeconds(s.hub)
	if err := c.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1) // the goroutine ends also if a request fails
	go func() { ended <- c.Wait() }()

	var times []time.Duration
	for isOver := false; !isOver; {
		sent := time.Now()
		if err := request(); err != nil {
			return err
		}
		times = append(times, time.Since(sent))
		if took := time.Since(sent); s.isVerbose && took > 100*time.Millisecond {
			fmt.Fprintln(os.Stderr, sent.Format("15:04:05.000"), "a request has taken", took)
		}

		select {
		case err := <-ended:
			if isOver = true; err != nil {
				return err
			}
		case <-time.After(time.Millisecond):
		}
	}

	slices.Sort(times)
	fmt.Printf("| %s | %d | %.1f | %.1f | %d | %d | %d | %d |\n", c.Args[2], s.sessions, time.Since(began).Seconds(), cpuSeconds(s.hub)-cpu,
		c.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10, len(times), times[len(times)/2].Milliseconds(), slices.Max(times).Milliseconds())
	return nil
}
