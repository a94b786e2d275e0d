package tests_test

// This file has the code of docs/library/objects.md, besides its first program.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/shared"
)

// Nodes that book at the same time get different seats.
func TestBook(t *testing.T) {
	c := startCluster(t)

	seats := make([]int, 6)
	var guests sync.WaitGroup
	for i := range seats {
		guests.Go(func() {
			var err error
			if seats[i], err = book(t.Context(), c.Node(c.Name(i)), "guest"); err != nil {
				t.Error(err)
			}
		})
	}
	guests.Wait()

	if slices.Sort(seats); !slices.Equal(seats, []int{1, 2, 3, 4, 5, 6}) {
		t.Errorf("the seats are %v", seats)
	}
}

var errStale = errors.New("a later holder of the lock has written")

// storage stands for a database or file server that a lock protects.
type storage struct {
	mu      sync.Mutex
	highest shared.Token
	text    string
}

func (s *storage) write(token shared.Token, text string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if token < s.highest {
		return errStale
	}
	s.highest, s.text = token, text
	return nil
}

func TestFencing(t *testing.T) {
	ctx, n := t.Context(), geartest.Alone(t, geartest.Nodes{}).Here()
	var s storage

	mutex := shared.NewMutex(n, "report")
	stale, err := mutex.Lock(ctx)
	if err := errors.Join(err, mutex.Destroy(ctx)); err != nil {
		t.Fatal(err)
	}
	<-stale.Lost()

	err = mutex.Do(ctx, func(_ context.Context, token shared.Token) error { return s.write(token, "new") })
	if late := s.write(stale.Token(), "old"); err != nil || !errors.Is(late, errStale) {
		t.Errorf("the new holder got %v, the old one %v", err, late)
	}
}

// countRequest returns the number of requests from an address in its present minute.
func countRequest(ctx context.Context, n *distgear.Node, address string) (int, error) {
	requests := shared.NewMap[string, int](n, "requests")
	addOne := func(old int, _ bool) (int, bool) { return old + 1, true }
	count, _, err := requests.Compute(ctx, address, addOne, shared.TTL(time.Minute), shared.KeepTTL{})
	return count, err
}

func TestCountRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, geartest.Nodes{EncodeAll: true}).Here()
		for _, want := range []int{1, 2, 1} {
			if got, err := countRequest(t.Context(), n, "ann"); got != want || err != nil {
				t.Errorf("got %d, %v, want %d", got, err, want)
			}
			time.Sleep(40 * time.Second)
		}
	})
}

//nolint:errcheck // a deferred Release has nothing to report
func sendNext(ctx context.Context, mails *shared.Queue[string], send func(to string) error) error {
	claim, err := mails.Claim(ctx) // waits for an item
	if err != nil {
		return err
	}
	defer claim.Release(ctx) // returns the item, unless it was confirmed

	if err := send(claim.Value); err != nil {
		return err
	}
	return claim.Confirm(ctx)
}

func TestSendNext(t *testing.T) {
	ctx, n := t.Context(), geartest.Alone(t, geartest.Nodes{}).Here()
	mails := shared.NewQueue[string](n, "mails", 0)
	if _, err := mails.PutAll(ctx, "ann", "bob"); err != nil {
		t.Fatal(err)
	}

	var tried []string
	for _, result := range []error{errors.New("the server is down"), nil, nil} {
		send := func(to string) error { tried = append(tried, to); return result }
		if err := sendNext(ctx, mails, send); !errors.Is(err, result) {
			t.Errorf("got %v, want %v", err, result)
		}
	}
	if !slices.Equal(tried, []string{"ann", "ann", "bob"}) {
		t.Errorf("tried %v", tried)
	}
}

// recordPayment stores a payment once, however often it has to try.
func recordPayment(ctx context.Context, payments *shared.Map[string, int], id string, cents int) error {
	for {
		_, _, err := payments.LoadOrStore(ctx, id, cents)
		if !errors.Is(err, shared.ErrSessionLost) {
			return err
		}
	}
}

func TestRecordPayment(t *testing.T) {
	ctx, n := t.Context(), geartest.Alone(t, geartest.Nodes{}).Here()
	payments := shared.NewMap[string, int](n, "payments")

	err := errors.Join(recordPayment(ctx, payments, "order-7", 250), recordPayment(ctx, payments, "order-7", 999))
	if cents, _, loadErr := payments.Load(ctx, "order-7"); cents != 250 || err != nil || loadErr != nil {
		t.Errorf("got %d: %v, %v", cents, err, loadErr)
	}
}
