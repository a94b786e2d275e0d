package broker

import (
	"bytes"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// For a moment no stream takes the chunks of an object, as during an election.
func TestObjects_PutDuringAnElection(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	s, c := startStore(t, ServerConfig{Tier: Memory})
	l, objects := openLog(t, c, LogConfig{Memory: true}), c.Objects("log")
	check(objects.Create(ctx))

	stream, err := l.js.Stream(ctx, ObjectStream("log"))
	check(err)
	whole := stream.CachedInfo().Config
	withoutChunks := whole
	withoutChunks.Subjects = []string{"$O.log.M.>"}
	_, err = l.js.UpdateStream(ctx, withoutChunks)
	check(err)

	data := slices.Concat(bytes.Repeat([]byte("a"), chunkBytes), []byte("the last chunk"))
	put := make(chan error, 1)
	go func() { put <- objects.Put(ctx, "x", data) }()
	testkit.Eventually(t, "all chunks have been sent once", func() bool {
		_, last, _ := s.OwnBounds(ObjectStream("log")) // the object's description follows them
		return last > 0
	})
	_, err = l.js.UpdateStream(ctx, whole)
	check(err)
	check(testkit.Receive(t, "the end of Put", put))

	bucket, err := l.js.ObjectStore(ctx, "log")
	check(err)
	if stored, err := bucket.GetBytes(ctx, "x"); err != nil || !bytes.Equal(stored, data) {
		t.Errorf("Put has succeeded, and reading yields %d of %d bytes: %v", len(stored), len(data), err)
	}
}
