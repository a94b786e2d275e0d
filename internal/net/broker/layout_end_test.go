package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// The files name the last number of a stream whichever objects are deleted, so a store from which
// large values were swept is not taken for a cut one.
func TestStoredEnd(t *testing.T) {
	t.Parallel()
	dir, stream := t.TempDir(), ObjectStream("log")
	s, conn := startStore(t, ServerConfig{Tier: Sync, Dir: dir})
	openLog(t, conn, LogConfig{})
	objects := conn.Objects("log")

	for _, step := range []int{1, -1, 2, 3, 4, -4, -2, 5, -3, -5, 6} { // put, or delete if negative
		var err error
		if step > 0 {
			err = objects.Put(t.Context(), fmt.Sprint(step), make([]byte, 3<<20)) // a block has 8 MiB
		} else {
			err = objects.Delete(t.Context(), fmt.Sprint(-step))
		}
		if err != nil {
			t.Fatal(err)
		}

		_, want, _ := s.OwnBounds(stream)
		if last, indexed, err := StoredEnd(dir, stream); last != want || want == 0 || indexed > last || err != nil {
			t.Fatalf("after step %d: StoredEnd = %d, %d, %v; the store ends at %d", step, last, indexed, err, want)
		}
	}

	_, want, _ := s.OwnBounds(stream)
	conn.Close()
	s.Close()
	blocks, _ := filepath.Glob(filepath.Join(dir, "jetstream", "*", "streams", stream, "msgs", "*.blk"))
	for _, block := range blocks {
		if err := os.Truncate(block, 100); err != nil {
			t.Fatal(err)
		}
	}
	if last, indexed, err := StoredEnd(dir, stream); last >= want || indexed != want || err != nil {
		t.Errorf("cut: StoredEnd = %d, %d, %v; the store ended at %d", last, indexed, err, want)
	}
}
