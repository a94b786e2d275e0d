// Package filetree copies the inputs and results of a job between machines, as a tar stream.
//
//	tree, err := filetree.List(dir, paths)
//	err = tree.Write(w)
//	copied, err := filetree.Unpack(r, otherDir, paths)
//
// Symbolic links are followed, since their targets may not exist on the other machine. A file keeps its permissions
// and its time of modification.
//
// # Guarantees
//
// A file arrives whole or not at all, and never replaces a newer one. Unpack leaves its folder only through links
// that are there already.
package filetree

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// A Tree is a list of files and folders that are to be copied.
type Tree struct {
	Entries []Entry  // a folder comes before its content
	LeftOut []string // a sentence for each thing that cannot be copied
}

// An Entry is a regular file or a folder.
type Entry struct {
	Name string // its relative path on the other machine
	Path string // on this machine
	Info fs.FileInfo
}

// NameOf returns the path that a file gets on the other machine. A relative path within the folder stays the same, so
// that a program's arguments mean the same there. Any other keeps its last element.
func NameOf(path string) string {
	for _, name := range []string{filepath.Clean(path), filepath.Base(path)} {
		if filepath.IsLocal(name) {
			return name
		}
	}
	return "."
}

// List returns the given paths with all that they contain. Relative ones lie in dir.
func List(dir string, paths []string) (*Tree, error) {
	l := lister{listed: map[string]Entry{}}
	for _, path := range paths {
		if path == "" { // as from an unset variable, which must not mean the whole folder
			return nil, errors.New("a path is empty")
		}
		name := NameOf(path)
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}

		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() && !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is neither a regular file nor a directory", path)
		}
		if err := l.add(Entry{name, path, info}, nil); err != nil {
			return nil, err
		}
	}
	return &l.Tree, nil
}

type lister struct {
	Tree

	listed map[string]Entry // by name
}

// add lists an entry and its content. above has the folders that lead to it.
func (l *lister) add(e Entry, above []fs.FileInfo) error {
	if other, isListed := l.listed[e.Name]; isListed && os.SameFile(other.Info, e.Info) {
		return nil
	} else if isListed {
		return fmt.Errorf("%s and %s would both be named %s", other.Path, e.Path, e.Name)
	}
	l.listed[e.Name], l.Entries = e, append(l.Entries, e)
	if !e.Info.IsDir() {
		return nil
	}

	children, err := os.ReadDir(e.Path)
	if err != nil {
		return err
	}
	above = append(above, e.Info)
	for _, child := range children {
		path := filepath.Join(e.Path, child.Name())
		switch info, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP):
			l.LeftOut = append(l.LeftOut, path+" is left out: it leads nowhere")
		case err != nil:
			return err
		case !info.IsDir() && !info.Mode().IsRegular():
			l.LeftOut = append(l.LeftOut, path+" is left out: it is neither a regular file nor a directory")
		case slices.ContainsFunc(above, func(folder fs.FileInfo) bool { return os.SameFile(folder, info) }):
			l.LeftOut = append(l.LeftOut, path+" is left out: it leads to a directory above it")
		default:
			if err := l.add(Entry{filepath.Join(e.Name, child.Name()), path, info}, above); err != nil {
				return err
			}
		}
	}
	return nil
}

// Size returns the bytes of all files.
func (t *Tree) Size() (size int64) {
	for _, e := range t.Entries {
		if !e.Info.IsDir() {
			size += e.Info.Size()
		}
	}
	return size
}

// Write writes the stream that Unpack reads.
func (t *Tree) Write(w io.Writer) error {
	archive := tar.NewWriter(w)
	for _, e := range t.Entries {
		if err := writeEntry(archive, e); err != nil {
			return err
		}
	}
	return archive.Close()
}

func writeEntry(archive *tar.Writer, e Entry) error {
	file, err := os.Open(e.Path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // only read

	// The file may have been written again since it was listed.
	info, err := file.Stat()
	if err != nil {
		return err
	}
	header := &tar.Header{Typeflag: tar.TypeDir, Name: filepath.ToSlash(e.Name), Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(), Format: tar.FormatPAX}
	if info.IsDir() {
		return archive.WriteHeader(header)
	}

	header.Typeflag, header.Size = tar.TypeReg, info.Size()
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	if _, err = io.CopyN(archive, file, header.Size); errors.Is(err, io.EOF) {
		return fmt.Errorf("%s has become shorter while it was being copied", e.Path)
	}
	return err
}
