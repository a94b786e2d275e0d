package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/distgear/distgear/internal/test/testkit"
)

// withObjects runs a server with marks in dir while use is called.
func withObjects(t *testing.T, dir string, keepMarks bool, use func(*Objects, *Marks)) {
	marks, err := OpenMarks(dir, verifiedLog.Name, keepMarks)
	noError(t, err)
	defer marks.Close()
	quiet := slog.New(slog.DiscardHandler)
	s, err := StartServer(ServerConfig{Tier: Sync, Dir: dir, Marks: marks, Logger: quiet})
	noError(t, err)
	defer s.Close()
	conn, err := Dial(t.Context(), ConnConfig{Server: s, Logger: quiet})
	noError(t, err)
	defer conn.Close()

	_, err = OpenLog(t.Context(), conn, verifiedLog)
	noError(t, err)
	objects := conn.Objects(verifiedLog.Name)
	noError(t, objects.Create(t.Context()))
	s.Mark()
	use(objects, marks)
}

// fillThreeBlocks leaves the description of the object "lost" in the second block, together with the
// tombstones of many records of the first. A block has 8 MiB.
func fillThreeBlocks(t *testing.T, o *Objects) {
	const deleted = 20
	noError(t, o.Put(t.Context(), "kept", make([]byte, 7<<20))) // so that the block is not compacted
	for i := range deleted {
		noError(t, o.Put(t.Context(), fmt.Sprint(i), []byte("content")))
	}
	noError(t, o.Put(t.Context(), "lost", make([]byte, 2<<20)))
	for i := range deleted {
		noError(t, o.Delete(t.Context(), fmt.Sprint(i)))
	}

	noError(t, o.Put(t.Context(), "filler", make([]byte, 8<<20)))
	noError(t, o.Put(t.Context(), "last", []byte("content")))
	noError(t, o.Delete(t.Context(), "filler"))
}

func wantLossOfSecondBlockFound(t *testing.T, dir string) {
	t.Helper()
	noError(t, verificationOf(dir).Verify())
	noError(t, os.Remove(filepath.Join(dir, filepath.FromSlash(streamsDir), ObjectStream(verifiedLog.Name), blocksDir, "2.blk")))
	err := verificationOf(dir).Verify()
	if _, found := errors.AsType[*Damage](err); !found {
		t.Errorf("without the block: %v", err)
	}
}

func TestVerify_DeletedObjectsDoNotHideALostOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	withObjects(t, dir, false, func(o *Objects, _ *Marks) { fillThreeBlocks(t, o) })
	wantLossOfSecondBlockFound(t, dir)
}

func TestMarks_ListTheObjectsOfAnUnmarkedStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	withObjects(t, dir, false, func(o *Objects, _ *Marks) { fillThreeBlocks(t, o) })
	withObjects(t, dir, false, func(_ *Objects, marks *Marks) {
		testkit.Eventually(t, "the three objects are listed", func() bool { return len(marks.currentObjects()) == 3 })
	})
	wantLossOfSecondBlockFound(t, dir)
}

// A client purges the chunks of a complete object if it has missed an acknowledgment. The last step of
// a Delete purges the description of a Put that came in between.
func TestMarks_DropObjectsThatAreRemovedWithoutAnAppend(t *testing.T) {
	t.Parallel()
	description := (&Objects{log: verifiedLog.Name}).metaSubject("object")
	for name, subject := range map[string]string{"chunks": "$O.verified.C.>", "description": description} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			withObjects(t, dir, false, func(o *Objects, marks *Marks) {
				noError(t, o.Put(t.Context(), "object", make([]byte, 2*chunkBytes)))
				if listed := marks.currentObjects(); len(listed) != 1 {
					t.Fatal("the list has", listed)
				}

				stream, err := o.js.Stream(t.Context(), ObjectStream(verifiedLog.Name))
				noError(t, err)
				noError(t, stream.Purge(t.Context(), jetstream.WithPurgeSubject(subject)))
				testkit.Eventually(t, "the list is empty", func() bool { return len(marks.currentObjects()) == 0 })
			})
			noError(t, verificationOf(dir).Verify())
		})
	}
}

// The second purge falls into the pause that follows the work on the first.
func TestMarks_DropWithdrawnObjectsAtAStop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	withObjects(t, dir, false, func(o *Objects, marks *Marks) {
		const first = 50
		stream, err := o.js.Stream(t.Context(), ObjectStream(verifiedLog.Name))
		noError(t, err)
		for i := range first {
			noError(t, o.Put(t.Context(), fmt.Sprint(i), []byte("content")))
		}
		noError(t, stream.Purge(t.Context(), jetstream.WithPurgeSubject("$O.verified.C.>")))
		testkit.Eventually(t, "the list is empty", func() bool { return len(marks.currentObjects()) == 0 })

		noError(t, o.Put(t.Context(), "last", []byte("content")))
		noError(t, stream.Purge(t.Context(), jetstream.WithPurgeSubject("$O.verified.C.>")))
	})
	noError(t, verificationOf(dir).Verify())
}
