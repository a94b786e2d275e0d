package main

// This file makes the GOROOT for an editor. It has two kinds of files:
//
//   - Each of our files is a link to its source, so an edit lands in the repository. A link to a
//     whole folder would catch new files too, but the go command finds no packages in one.
//   - Go's own files, with the edits of package toolchain, are read-only copies. So is a file of a pure
//     package that imports another, because its import paths differ from those in the repository.
//
// So a file that is regular and writable was written by a person, and is never deleted.
//
// The tools are the user's, and not the woven ones. An editor keeps the user's build cache, and the
// go command would mistake what the woven compiler has left there for the work of the plain one.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/distgear/distgear/internal/program/toolchain"
)

const readOnly = 0o444

func prepareForEditor(tools *toolchain.Toolchain, repository string) error {
	root := filepath.Join(repository, ".bin", "goroot")
	if err := makeEditorRoot(tools, repository, root); err != nil {
		return err
	}

	fmt.Printf("Start the editor on this GOROOT, apart from any instance that is running:\n\n"+
		"\tGOROOT=%[1]q PATH=%[2]q:\"$PATH\" $EDITOR %[3]q\n", root, filepath.Join(root, "bin"), filepath.Join(root, "src"))
	return nil
}

// makeEditorRoot makes root anew, unless that would delete an edit.
func makeEditorRoot(tools *toolchain.Toolchain, repository, root string) error {
	changed, err := tools.WovenFiles()
	if err != nil {
		return err
	}
	src := filepath.Join(root, "src")
	if err := refuseStrayFiles(repository, src); err != nil {
		return err
	}

	if err := os.RemoveAll(root); err != nil {
		return err
	}
	if err := errors.Join(copyGoSource(filepath.Join(tools.Root, "src"), src, changed), linkAllButSource(tools.Root, root)); err != nil {
		return err
	}

	for name, source := range ourFiles(repository) {
		link := filepath.Join(src, name)
		if err := os.MkdirAll(filepath.Dir(link), 0o750); err != nil {
			return err
		}
		_ = os.Remove(link) // one of our files may replace one of Go's
		if text := changed[name]; hasRedirectedImports(source, text) {
			err = writeFile(link, text, readOnly)
		} else {
			err = os.Symlink(filepath.Join(repository, source), link)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hasRedirectedImports reports whether the woven text of a file differs from its source in the repository.
func hasRedirectedImports(source string, text []byte) bool {
	return !strings.HasPrefix(source, addedDir) && importOfCopy.Match(text)
}

var importOfCopy = regexp.MustCompile(`(?m)^(import |\t)"internal/distgear/`)

// refuseStrayFiles reports the files beneath src that the repository lacks: new ones, and those
// that a program has saved by replacing the link. It does not move them, because the source may
// have changed too.
func refuseStrayFiles(repository, src string) error {
	var commands []string
	err := fs.WalkDir(os.DirFS(src), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || path.Ext(name) != ".go" && path.Ext(name) != ".s" {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Mode()&0o200 != 0 {
			commands = append(commands, fmt.Sprintf("\tmv %q %s", filepath.Join(src, name), sourceOf(repository, name)))
		}
		return err
	})

	switch {
	case len(commands) > 0:
		return fmt.Errorf("some files were saved in the GOROOT and not in the repository; delete them, or compare them and run:\n%s",
			strings.Join(commands, "\n"))
	case errors.Is(err, fs.ErrNotExist): // there is no GOROOT yet
		return nil
	}
	return err
}

// copyGoSource copies Go's source without its tests. A file in changed gets that content instead.
func copyGoSource(from, to string, changed map[string][]byte) error {
	source := os.DirFS(from)
	return fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == "testdata":
			return fs.SkipDir
		case entry.IsDir() || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		text, isChanged := changed[name]
		if !isChanged {
			if text, err = fs.ReadFile(source, name); err != nil {
				return err
			}
		}
		return writeFile(filepath.Join(to, name), text, readOnly)
	})
}

func linkAllButSource(from, to string) error {
	entries, err := os.ReadDir(from)
	for _, entry := range entries {
		if name := entry.Name(); name != "src" {
			err = errors.Join(err, os.Symlink(filepath.Join(from, name), filepath.Join(to, name)))
		}
	}
	return err
}
