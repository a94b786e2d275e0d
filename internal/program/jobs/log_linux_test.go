package jobs

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

func newLog(t *testing.T) (*logWriter, *logReader) {
	t.Helper()
	f := folder(t.TempDir())
	for _, name := range outputFiles() {
		if err := os.WriteFile(f.path(name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, writeErr := openLog(f, os.O_WRONLY|os.O_APPEND)
	r, readErr := newLogReader(f)
	if err := errors.Join(writeErr, readErr); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(files.close)
	t.Cleanup(r.files.close)
	return &logWriter{files: files}, r
}

func readFrom(t *testing.T, r *logReader, at position) string {
	t.Helper()
	var all bytes.Buffer
	if err := errors.Join(r.seek(at), r.read(func(_ stream, b []byte) error { all.Write(b); return nil })); err != nil {
		t.Fatal(err)
	}
	return all.String()
}

func TestLog_KeepsTheOrderFromAnyPosition(t *testing.T) {
	w, r := newLog(t)
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	var all []byte
	var positions []position
	for i := range 200 {
		all, positions = append(all, byte(i)), append(positions, w.written)
		w.store(t.Context(), stream(random.IntN(2)), all[i:])
	}
	for i, at := range positions {
		if got := readFrom(t, r, at); got != string(all[i:]) {
			t.Fatalf("from %v the output is %q, want %q", at, got, all[i:])
		}
	}
}

func TestLog_ReadsOnlyTheTailOfAHugeOutput(t *testing.T) {
	const size = 1 << 40 // a sparse file, too large to be read before the test times out
	w, r := newLog(t)
	if err := w.files[0].Truncate(size); err != nil {
		t.Fatal(err)
	}
	w.written[0] = size
	w.store(t.Context(), 0, []byte("\na\nb\n"))
	w.store(t.Context(), 1, []byte("c\nd"))

	for lines, want := range []string{"", "b\nd", "a\nb\nc\nd", "\x00\na\nb\nc\nd"} {
		at, err := r.findTail(lines)
		got := readFrom(t, r, at)
		if err != nil || !strings.HasSuffix(got, want) || lines < 3 && got != want || len(got) > 2<<20 {
			t.Errorf("the last %d lines have %d bytes, and begin with %.20q: %v", lines, len(got), got, err)
		}
	}
}

// A tightDisk takes one byte of each write.
type tightDisk struct{ content []byte }

func (d *tightDisk) Write(b []byte) (int, error) {
	if d.content = append(d.content, b[0]); len(b) > 1 {
		return 1, syscall.ENOSPC
	}
	return 1, nil
}

func TestLog_WaitsForRoomAndLeavesNoHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*retryEvery+time.Millisecond)
		defer cancel()

		var w logWriter
		var disk tightDisk
		if w.writeAll(ctx, &disk, []byte("abc")); w.err() != nil {
			t.Errorf("a failure that has passed is reported: %v", w.err())
		}
		w.writeAll(ctx, &disk, []byte("defg"))
		w.writeAll(ctx, &disk, []byte("h"))
		if string(disk.content) != "abcde" || !errors.Is(w.err(), syscall.ENOSPC) {
			t.Errorf("the disk has %q, and the error is %v", disk.content, w.err())
		}
	})
}
