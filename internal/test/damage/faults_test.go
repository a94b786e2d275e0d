package damage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// files are the contents of a directory, by their paths with slashes.
type files map[string][]byte

// readFiles reads a directory, on which a hub may be running.
func readFiles(t *testing.T, dir string) files {
	t.Helper()
	all, root := files{}, os.DirFS(dir)
	must(t, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			if content, err = fs.ReadFile(root, name); err == nil {
				all[name] = content
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}))
	return all
}

// damageOne damages one file of a directory. older has earlier contents of its files.
func damageOne(t *testing.T, random *rand.Rand, dir string, older files) {
	t.Helper()
	now := readFiles(t, dir)
	names := slices.Sorted(maps.Keys(now))
	if random.IntN(2) == 0 { // blocks are few, but hold the data
		names = slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".blk" || strings.Contains(name, "/C-") })
	}

	for {
		name := names[random.IntN(len(names))]
		file, content := filepath.Join(dir, filepath.FromSlash(name)), now[name]
		old, hasOld := older[name]

		switch fault := random.IntN(9); {
		case fault < 3 && len(content) > 0:
			at := random.IntN(len(content))
			if bounds := entryBounds(name, content); fault == 0 && len(bounds) > 0 { // the lengths have no checksum
				at = min(bounds[random.IntN(len(bounds))]+random.IntN(64), len(content)-1)
			}
			content[at] ^= 1 << random.IntN(8)
			t.Logf("flip a bit in byte %d of %d of %s", at, len(content), name)
		case fault < 6 && len(content) > 0:
			size := random.IntN(len(content))
			if bounds := entryBounds(name, content); fault == 3 && len(bounds) > 0 { // only the last entries, and whole ones
				size = bounds[len(bounds)-1-random.IntN(min(len(bounds), 3))]
			}
			t.Logf("cut %s from %d to %d bytes", name, len(content), size)
			content = content[:size]
		case fault == 6:
			t.Log("remove", name)
			must(t, os.Remove(file))
			return
		case hasOld && !bytes.Equal(old, content):
			t.Log("put back an older", name)
			content = old
		default:
			continue
		}
		must(t, os.WriteFile(file, content, 0o600))
		return
	}
}

// entryBounds returns the offsets of the entries in a block, and none for another file.
func entryBounds(name string, content []byte) (offsets []int) {
	for at := 0; path.Ext(name) == ".blk" && at+4 <= len(content); {
		offsets = append(offsets, at)
		at += max(int(binary.LittleEndian.Uint32(content[at:])&^(1<<31)), 1)
	}
	return offsets
}
