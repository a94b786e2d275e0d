package ship

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"slices"
	"time"
)

// HistoryFolder is the name, within DistGear's own cache folder, of the builds that home has sent.
const HistoryFolder = "sent"

// MaxBases is how many earlier builds home keeps.
const MaxBases = 8

// KeepIn sets the file's Bases from the builds in a folder, and adds the file to them. It ignores
// errors: without a history, files are sent whole. Call it before the file is offered.
func (f *File) KeepIn(dir string) {
	f.history = Cache{Dir: dir}
	now := time.Now()

	kept, total := 0, f.Size
	for _, info := range f.history.files() {
		id, age := ID{Hash: info.Name(), Size: info.Size()}, now.Sub(info.ModTime())
		isPartial := id.Check() != nil
		switch {
		case id == f.ID || isPartial && age <= recentlyUsed:
		case isPartial || id.Hash == f.Hash || kept == MaxBases || total+id.Size > keptBytes || age > keptFor:
			_ = os.Remove(f.history.Path(id))
		default:
			kept, total = kept+1, total+id.Size
			if f.distanceTo(id) <= maxGrowth {
				f.Bases = append(f.Bases, id)
			}
		}
	}

	// A build of nearly the same size is probably the same program. If it is not, more bytes are sent.
	slices.SortStableFunc(f.Bases, func(a, b ID) int { return cmp.Compare(f.distanceTo(a), f.distanceTo(b)) })

	if path := f.history.Path(f.ID); os.Chtimes(path, now, now) != nil {
		fill := func(w io.Writer) error { _, err := w.Write(f.content); return err }
		_ = f.history.write(fill, func(partial string) error { return os.Rename(partial, path) })
	}
}

func (f *File) distanceTo(other ID) int64 { return max(f.Size-other.Size, other.Size-f.Size) }

// readBase returns the content of one of the Bases, or nil if that is not to be had.
func (f *File) readBase(hash string) []byte {
	i := slices.IndexFunc(f.Bases, func(id ID) bool { return id.Hash == hash })
	if i < 0 {
		return nil
	}
	content, err := os.ReadFile(f.history.Path(f.Bases[i]))
	if err != nil || copyChecked(io.Discard, bytes.NewReader(content), f.Bases[i]) != nil {
		return nil
	}
	return content
}
