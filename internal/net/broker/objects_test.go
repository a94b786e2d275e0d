package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestObjects: what was put is read and listed, also after the server began anew in its directory; what was deleted leaves nothing.
func TestObjects(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := ServerConfig{Tier: Sync, Dir: dir}
	s, c := startStore(t, cfg)
	o := c.Objects("log")
	if _, err := o.Get(t.Context(), "a"); !errors.Is(err, ErrNoObject) {
		t.Fatal(err)
	}
	if all, err := o.List(t.Context()); err != nil || all != nil {
		t.Fatal(all, err)
	}
	openLog(t, c, LogConfig{})
	random := rand.NewChaCha8([32]byte{1})
	values := map[string][]byte{}
	for i, n := range []int{0, 1, 70 << 10, 5 << 20} {
		v := make([]byte, n)
		_, _ = random.Read(v) // it never fails
		name := fmt.Sprint("a name.with > any * signs/", i)
		values[name] = v
		if err := o.Put(t.Context(), name, v); err != nil {
			t.Fatal(err)
		}
	}
	check := func(o *Objects) {
		t.Helper()
		all, err := o.List(t.Context())
		if err != nil || len(all) != len(values) {
			t.Fatal(all, err)
		}
		for _, i := range all {
			if v := values[i.Name]; uint64(len(v)) != i.Size || i.At.IsZero() {
				t.Error(i, len(v))
			}
		}
		for name, v := range values {
			if got, err := o.Get(t.Context(), name); err != nil || !bytes.Equal(got, v) {
				t.Errorf("%s: %d bytes, not %d: %v", name, len(got), len(v), err)
			}
		}
	}
	check(o)
	if err := o.Put(t.Context(), "too large", make([]byte, MaxObject+1)); err == nil {
		t.Error("stored more than MaxObject")
	}
	c.Close()
	s.Close()

	s, err := StartServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	c, err = Dial(t.Context(), ConnConfig{Server: s})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	o = c.Objects("log")
	check(o)
	for name := range values {
		if err := errors.Join(o.Delete(t.Context(), name), o.Delete(t.Context(), name)); err != nil {
			t.Fatal(err)
		}
		if _, err := o.Get(t.Context(), name); !errors.Is(err, ErrNoObject) {
			t.Fatal(err)
		}
	}
	stream, err := o.js.Stream(t.Context(), ObjectStream("log"))
	if err != nil {
		t.Fatal(err)
	}
	if i := stream.CachedInfo(); i.State.Msgs != 0 {
		t.Errorf("%d messages are left", i.State.Msgs)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("enough"))
	if err := o.Put(ctx, "late", nil); err == nil {
		t.Error("put after the end of its context")
	}
}

// An attempt whose answer is lost with the connection is repeated at once, also while it waits for a chunk.
func TestObjects_AttemptEndsWithTheConnection(t *testing.T) {
	s, c := startStore(t, ServerConfig{Tier: Memory})
	defer s.Close()
	defer c.Close()
	openLog(t, c, LogConfig{})
	o := c.Objects("log")
	o.attemptTimeout = time.Hour

	// The chunks of this object never come.
	if err := o.Put(t.Context(), "hollow", []byte("v")); err != nil {
		t.Fatal(err)
	}
	stream, err := o.js.Stream(t.Context(), ObjectStream("log"))
	if err == nil {
		err = stream.Purge(t.Context(), jetstream.WithPurgeSubject("$O.log.C.>"))
	}
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	attempts := 0
	err = o.withRetry(ctx, "get", "hollow", false, func(ctx context.Context, store jetstream.ObjectStore) error {
		if attempts++; attempts > 1 {
			return nil
		}
		_, err := readObject(ctx, reconnectingStore{store, c}, "hollow")
		return err
	})
	if err != nil || attempts != 2 {
		t.Errorf("%d attempts have ended with %v, want a second one that succeeds", attempts, err)
	}
}

// A reconnectingStore loses its connection when an object is opened.
type reconnectingStore struct {
	jetstream.ObjectStore

	conn *Conn
}

func (s reconnectingStore) Get(ctx context.Context, name string, opts ...jetstream.GetObjectOpt) (jetstream.ObjectResult, error) {
	object, err := s.ObjectStore.Get(ctx, name, opts...)
	return object, errors.Join(err, s.conn.nc.ForceReconnect())
}

// TestObjects_ListMeanwhile: a list ends soon though what it would tell last is
// deleted meanwhile.
func TestObjects_ListMeanwhile(t *testing.T) {
	s, c := startStore(t, ServerConfig{Tier: Memory})
	defer s.Close()
	defer c.Close()
	openLog(t, c, LogConfig{})
	o := c.Objects("log")
	o.attemptTimeout = time.Hour // only the list's own timeout can end a wait
	for i := range 30 {
		if err := o.Put(t.Context(), fmt.Sprint(i), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for i := 29; i >= 0; i-- {
			if err := o.Delete(t.Context(), fmt.Sprint(i)); err != nil {
				t.Error(err)
			}
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	for left := 30; left > 0; {
		all, err := o.List(ctx)
		if err != nil || len(all) > left {
			t.Fatalf("%d, then %d: %v", left, len(all), err)
		}
		left = len(all)
	}
}
