package jobs

// This file has the clerk's side of inputs and results.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"github.com/distgear/distgear/internal/program/filetree"
)

// A stamp changes whenever its file does, also if a program restores the time of modification.
type stamp [3]int64

func stampOf(info fs.FileInfo) stamp {
	return stamp{info.Size(), info.ModTime().UnixNano(), info.Sys().(*syscall.Stat_t).Ctim.Nano()}
}

// receiveInputs stores the files that the user sends along, and then standard input.
func (c *clerk) receiveInputs(f folder) error {
	err := readData(c.wire.Receive, func(r io.Reader) error {
		_, err := filetree.Unpack(r, f.record().Dir, nil)
		return err
	})
	if err := cmp.Or(err, f.recordInputs()); err != nil {
		return err
	}

	return readData(c.wire.Receive, func(r io.Reader) error {
		file, err := os.OpenFile(f.path(stdinFile), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = io.Copy(file, r)
		return cmp.Or(err, file.Close())
	})
}

// recordInputs notes what the job's own working directory has before the program starts.
func (f folder) recordInputs() error {
	tree, err := filetree.List(f.path(workDir), []string{"."})
	if err != nil {
		return err
	}

	stamps := map[string]stamp{}
	for _, e := range tree.Entries {
		stamps[e.Name] = stampOf(e.Info)
	}
	data, _ := json.Marshal(stamps) // numbers cannot fail
	return os.WriteFile(f.path(inputsFile), data, 0o600)
}

// fetch sends the given paths, or without any, all that is not an unchanged input.
func (c *clerk) fetch(f folder, paths []string) error {
	status := f.status()
	var inputs map[string]stamp
	if len(paths) == 0 {
		if status.Dir != f.path(workDir) {
			return fmt.Errorf("the job works in %s, which has other files too: name those that you want", status.Dir)
		}
		_ = f.readJSON(inputsFile, &inputs) // without it, the inputs come back too
		paths = []string{"."}
	}

	tree, err := filetree.List(status.Dir, paths)
	if err != nil {
		return err
	}
	tree.Entries = slices.DeleteFunc(tree.Entries, func(e filetree.Entry) bool { return inputs[e.Name] == stampOf(e.Info) })

	for _, note := range tree.LeftOut {
		_ = c.wire.Send(kindNote, []byte(note)) // the next frame fails too
	}
	return cmp.Or(c.wire.SendJSON(kindStatus, status), c.wire.Send(kindFinished, nil), writeData(c.wire.Send, tree.Write))
}
