package broker

import (
	"fmt"
	"testing"
)

// Records keep their numbers in a copy, also when the source is purged beyond what was copied.
func TestCopier_Purged(t *testing.T) {
	_, from := startStore(t, ServerConfig{Tier: Memory})
	_, to := startStore(t, ServerConfig{Tier: File, Dir: t.TempDir()})
	source := openLog(t, from, LogConfig{Memory: true})
	copier, err := NewCopier(t.Context(), from, to, LogConfig{Name: "log", Subject: "dg.log"})
	if err != nil {
		t.Fatal(err)
	}

	for round, c := range []struct {
		keep uint64
		want string
	}{{2, "2b 3c "}, {3, "2b 3c 4a 5b 6c "}, {9, "9c "}} {
		if err := appendAll(t, source, uint64(3*round), "a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		if err := source.Purge(t.Context(), c.keep); err != nil {
			t.Fatal(err)
		}
		if err := copier.CopyRecords(t.Context()); err != nil {
			t.Fatal(err)
		}

		got := ""
		_, err := copier.to.Read(t.Context(), 0, func(seq uint64, data []byte) error {
			got += fmt.Sprintf("%d%s ", seq, data)
			return nil
		})
		if got != c.want || err != nil {
			t.Errorf("source purged before %d: the copy holds %q (%v), want %q", c.keep, got, err, c.want)
		}
	}
}
