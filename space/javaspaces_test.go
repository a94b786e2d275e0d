package space_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// The requirements of this file are those of the JavaSpaces specification, under the names that the
// conformance suite of Apache River gives them. Where the suite repeats a test for the forms that do not wait
// (IfExists, NO_WAIT) or for a snapshot of the template, one requirement here covers all forms. Lease.ANY and
// watches within a transaction have no meaning here.
//
// JavaSpaces locks what a transaction has touched. Transactions here are optimistic, so "cannot" becomes
// "cannot both commit"; a Claim hides its entry as a JavaSpaces take does.
var requirements = []struct {
	name  string
	check func(f *fixture)
}{
	{"Write", func(f *fixture) {
		f.write(item{"a", 1}, item{"a", 1})
		f.has("[{a 1} {a 1}]")
	}},
	{"WriteStoresACopy", func(f *fixture) {
		lists, list := space.New[[]int](f.a, f.name+" lists"), []int{1}
		_, err := lists.Write(f.ctx, list)
		list[0] = 2
		read, _ := lists.Read(f.ctx)
		read[0] = 3
		expect(f, "[1]")(lists.Read(f.ctx))
		must(f, err)
	}},
	{"Write05", func(f *fixture) {
		ids, err := f.mine.WriteAll(f.ctx, []item{{"a", 1}, {"b", 2}})
		must(f, errors.Join(err, f.mine.Cancel(f.ctx, ids[0])))
		_, err = f.mine.WriteAll(f.ctx, []item{{"c", 3}, {strings.Repeat("x", 513<<10), 4}})
		is(f, err, shared.ErrInvalid)
		f.has("[{b 2}]")
	}},
	{"WriteLeaseFOREVER", func(f *fixture) {
		f.write(item{"a", 1})
		_, err := f.mine.Write(f.ctx, item{"b", 2}, space.TTL(math.MaxInt64))
		entries, _ := f.theirs.List(f.ctx)
		expect(f, "0s true")(entries[0].TTL, entries[1].TTL > 200*365*24*time.Hour, err)
	}},
	{"WriteNegativeLease", func(f *fixture) {
		_, err := f.mine.Write(f.ctx, item{"a", 1}, space.TTL(-time.Second))
		is(f, err, shared.ErrInvalid)
		f.has("[]")
	}},
	{"Read", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 2})
		expect(f, "{b 2}")(f.theirs.Read(f.ctx, space.Eq("Name", "b")))
		f.has("[{a 1} {b 2}]")
	}},
	{"ReadWildcards", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 0})
		expect(f, "{a 1}")(f.theirs.Read(f.ctx))
		expect(f, "{a 1}")(f.theirs.Read(f.ctx, space.Like(item{})))
		expect(f, "{b 0}")(f.theirs.Read(f.ctx, space.Like(item{}, "N")))
	}},
	{"ReadIfExists", func(f *fixture) {
		f.write(item{"a", 1})
		expect(f, "{a 1} true")(f.theirs.TryRead(f.ctx, space.Like(item{"a", 1})))
		expect(f, "{ 0} false")(f.theirs.TryRead(f.ctx, space.Like(item{"a", 2})))
	}},
	{"ReadWaits", func(f *fixture) {
		first := f.waiting(1, f.theirs.Read, space.Eq("N", 2))
		second := f.waiting(2, f.mine.Read, space.Eq("N", 2))
		f.write(item{"a", 1}, item{"b", 2})
		expect(f, "{b 2}")(first())
		expect(f, "{b 2}")(second())
	}},
	{"ReadTimesOut", func(f *fixture) {
		_, err := f.theirs.Read(brief(f))
		is(f, err, context.DeadlineExceeded)
		f.write(item{"a", 1})
		awaitWaiters(f, f.a, f.name, 0)
	}},
	{"Take", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 2})
		expect(f, "{b 2}")(f.theirs.Take(f.ctx, space.Eq("N", 2)))
		f.has("[{a 1}]")
	}},
	{"TakeIfExists", func(f *fixture) {
		f.write(item{"a", 1})
		expect(f, "{ 0} false")(f.theirs.TryTake(f.ctx, space.Eq("N", 2)))
		expect(f, "{a 1} true")(f.theirs.TryTake(f.ctx))
		expect(f, "{ 0} false")(f.theirs.TryTake(f.ctx))
	}},
	{"TakeWaits", func(f *fixture) {
		taken := f.waiting(1, f.theirs.Take, space.Eq("N", 2))
		f.write(item{"a", 1}, item{"b", 2})
		expect(f, "{b 2}")(taken())
		f.has("[{a 1}]")
	}},
	{"TakeTimesOut", func(f *fixture) {
		f.has("[]")
		_, err := f.theirs.Take(brief(f))
		is(f, err, context.DeadlineExceeded)
		awaitWaiters(f, f.a, f.name, 0)
		f.write(item{"a", 1})
		expect(f, "{a 1}")(f.mine.Read(f.ctx))
	}},
	{"MultipleTake", func(f *fixture) {
		first, second := f.waiting(1, f.theirs.Take), f.waiting(2, f.mine.Take)
		f.write(item{"a", 1})
		expect(f, "{a 1}")(first())
		f.write(item{"b", 2})
		expect(f, "{b 2}")(second())
	}},
	{"Take05", func(f *fixture) {
		all := later(func() ([]item, error) { return f.theirs.TakeExactly(f.ctx, 3) })
		awaitWaiters(f, f.a, f.name, 1)
		f.write(item{"a", 1}, item{"b", 2})
		expect(f, "[]")(f.mine.TryTakeExactly(f.ctx, 3))
		f.write(item{"c", 3}, item{"d", 4}, item{"e", 5})
		expect(f, "[{a 1} {b 2} {c 3}]")(all())
		expect(f, "[{d 4} {e 5}]")(f.mine.TakeUpTo(f.ctx, 9))
		expect(f, "[]")(f.mine.TryTakeUpTo(f.ctx, 9))
	}},
	{"Contents05", func(f *fixture) {
		f.write(item{"a", 3}, item{"b", 2}, item{"a", 1})
		expect(f, "[{a 3} {a 1}]")(values(f.theirs.List(f.ctx, space.Eq("Name", "a"))))
		expect(f, "[{a 3} {b 2}]")(values(f.theirs.First(f.ctx, 2)))
		expect(f, "2")(f.theirs.Count(f.ctx, space.Less("N", 3)))
	}},
	{"Expiration", func(f *fixture) {
		changes := f.watch()
		id, err := f.mine.Write(f.ctx, item{"a", 1}, space.TTL(time.Millisecond))
		must(f, err)
		changes("written {a 1}", "expired {a 1}")
		f.has("[]")
		is(f, f.mine.Renew(f.ctx, id, time.Hour), space.ErrNoEntry)
	}},
	{"LeaseRenew", func(f *fixture) {
		changes := f.watch()
		id, err := f.mine.Write(f.ctx, item{"a", 1}, space.TTL(time.Hour))
		must(f, errors.Join(err, f.theirs.Renew(f.ctx, id, 0)))
		entries, _ := f.mine.List(f.ctx)
		expect(f, "0s")(entries[0].TTL, f.theirs.Renew(f.ctx, id, time.Millisecond))
		changes("written {a 1}", "expired {a 1}")
	}},
	{"LeaseCancel", func(f *fixture) {
		id, err := f.mine.Write(f.ctx, item{"a", 1}, space.TTL(time.Hour))
		must(f, errors.Join(err, f.theirs.Cancel(f.ctx, id)))
		is(f, f.theirs.Cancel(f.ctx, id), space.ErrNoEntry)
		f.has("[]")
	}},
	{"Notify", func(f *fixture) {
		f.write(item{"a", 0})
		changes := f.watch(space.Eq("Name", "a"))
		f.write(item{"b", 1}, item{"a", 2}, item{"a", 3})
		changes("written {a 2}", "written {a 3}")
	}},
	{"NotifyOfAnEntryThatIsHandedOver", func(f *fixture) {
		changes, taken := f.watch(), f.waiting(1, f.mine.Take)
		f.write(item{"a", 1})
		changes("written {a 1}", "taken {a 1}")
		expect(f, "{a 1}")(taken())
	}},
	{"ExpirationNotify", func(f *fixture) {
		ctx, cancel := context.WithCancel(f.ctx)
		changes := f.theirs.Watch(ctx)
		cancel()
		awaitState(f, f.a, f.name, "no watcher", func(s proto.SpaceState) bool { return s.Watchers == 0 })
		f.write(item{"a", 1})
		for _, err := range changes {
			is(f, err, context.Canceled)
		}
	}},
	{"RegisterForAvailabilityEvent05", func(f *fixture) {
		f.write(item{"a", 1})
		changes := f.watch()
		claim, err := f.mine.Claim(f.ctx, 0)
		must(f, err)
		must(f, claim.Release(f.ctx))
		changes("claimed {a 1}", "returned {a 1}")
	}},
	{"TransactionWrite", func(f *fixture) {
		f.commit(func(s space.Tx[item]) error {
			s.Write(item{"a", 1})
			expect(f, "{a 1}")(s.Read())
			f.has("[]")
			return nil
		})
	}},
	{"TransactionCommitWrite", func(f *fixture) {
		read := f.waiting(1, f.theirs.Read)
		f.commit(func(s space.Tx[item]) error { s.Write(item{"a", 1}); s.Write(item{"b", 2}); return nil })
		expect(f, "{a 1}")(read())
		f.has("[{a 1} {b 2}]")
	}},
	{"TransactionAbortWrite", func(f *fixture) {
		f.abort(func(s space.Tx[item]) { s.Write(item{"a", 1}) })
		f.has("[]")
	}},
	{"TransactionWriteNegativeLease", func(f *fixture) {
		is(f, shared.Commit(f.ctx, f.a, f.mine.ThenWrite(item{"a", 1}), f.mine.ThenWrite(item{"b", 2}, space.TTL(-1))), shared.ErrInvalid)
		f.has("[]")
	}},
	{"TransactionExpiration", func(f *fixture) {
		changes := f.watch()
		must(f, shared.Commit(f.ctx, f.a, f.mine.ThenWrite(item{"a", 1}, space.TTL(time.Millisecond))))
		changes("written {a 1}", "expired {a 1}")
	}},
	{"TransactionWriteTakeNotify", func(f *fixture) {
		changes := f.watch()
		f.commit(func(s space.Tx[item]) error {
			s.Write(item{"a", 1})
			expect(f, "{a 1}")(s.Take())
			s.Write(item{"b", 2})
			return nil
		})
		changes("written {b 2}")
	}},
	{"TransactionNotify", func(f *fixture) {
		changes := f.watch()
		f.abort(func(s space.Tx[item]) { s.Write(item{"a", 1}) })
		f.commit(func(s space.Tx[item]) error { s.Write(item{"b", 2}); return nil })
		changes("written {b 2}")
	}},
	{"TransactionRead", func(f *fixture) {
		f.write(item{"a", 1})
		f.commit(func(s space.Tx[item]) error {
			expect(f, "{a 1}")(s.Read())
			expect(f, "{a 1}")(f.theirs.Read(f.ctx))
			expect(f, "{ 0} false")(s.TryRead(space.Eq("N", 2)))
			return nil
		})
	}},
	{"TransactionReadTake", func(f *fixture) {
		f.write(item{"a", 1})
		f.overtaken(func(s space.Tx[item]) {
			expect(f, "{a 1}")(s.Read())
			expect(f, "{a 1}")(f.theirs.Take(f.ctx))
		})
	}},
	{"TransactionReadIfExistsOfNothing", func(f *fixture) {
		f.overtaken(func(s space.Tx[item]) {
			expect(f, "{ 0} false")(s.TryRead())
			f.write(item{"a", 1})
		})
	}},
	{"TransactionReadWait", func(f *fixture) {
		read := f.waitingIn(space.Tx[item].Read)
		f.write(item{"a", 1})
		expect(f, "{a 1}")(read())
	}},
	{"TransactionTakeWait", func(f *fixture) {
		taken := f.waitingIn(space.Tx[item].Take)
		f.write(item{"a", 1})
		expect(f, "{a 1}")(taken())
		f.has("[]")
	}},
	{"TransactionCommitTake", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 2})
		f.commit(func(s space.Tx[item]) error {
			expect(f, "{a 1}")(s.Take())
			expect(f, "{b 2}")(s.Read())
			return nil
		})
		f.has("[{b 2}]")
	}},
	{"TransactionAbortTake", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 2})
		var other func() (item, error)
		f.abort(func(s space.Tx[item]) {
			expect(f, "{a 1}")(s.Take())
			other = f.waitingIn(func(s space.Tx[item], _ ...space.Pattern) (item, error) { return s.Take(space.Eq("N", 1)) })
			f.has("[{a 1} {b 2}]")
		})
		expect(f, "{a 1}")(other())
	}},
	{"TransactionMultipleTake", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 2})
		f.commit(func(s space.Tx[item]) error {
			expect(f, "{a 1}")(s.Take())
			expect(f, "{b 2}")(f.waitingIn(space.Tx[item].Take)())
			return nil
		})
		f.has("[]")
	}},
	{"TransactionTakeIfExistsTake", func(f *fixture) {
		f.write(item{"a", 1})
		f.overtaken(func(s space.Tx[item]) {
			expect(f, "{a 1} true")(s.TryTake())
			expect(f, "{a 1} true")(f.theirs.TryTake(f.ctx))
		})
	}},
	{"TransactionTakeRead", func(f *fixture) {
		f.write(item{"a", 1})
		claim, err := f.mine.Claim(f.ctx, 0)
		must(f, err)
		expect(f, "{ 0} false")(f.theirs.TryRead(f.ctx))
		expect(f, "{ 0} false")(f.theirs.TryTake(f.ctx))

		must(f, shared.Commit(f.ctx, f.a, claim.ThenConfirm()))
		f.has("[]")
	}},
	{"TransactionLease", func(f *fixture) {
		f.write(item{"a", 1})
		claim, err := f.mine.Claim(f.ctx, time.Millisecond)
		must(f, err)
		expect(f, "{a 1}")(f.theirs.Read(f.ctx))

		is(f, shared.Commit(f.ctx, f.a, claim.ThenConfirm(), f.mine.ThenWrite(item{"b", 2})), shared.ErrNotHeld)
		f.has("[{a 1}]")
	}},
	{"TransactionContents05", func(f *fixture) {
		f.write(item{"a", 1}, item{"b", 5}, item{"c", 9})
		f.commit(func(s space.Tx[item]) error {
			entries, err := s.List()
			s.Remove(entries[0])
			s.Replace(entries[2], item{"c", 0})
			s.Replace(entries[2], item{"c", 2})
			s.Write(item{"d", 3})
			expect(f, "[{c 2} {d 3} {b 5}]")(values(s.List(space.AtLeast("N", 0))))
			expect(f, "{d 3}")(s.Take(space.Where(func(i item) bool { return i.N == 3 })))
			expect(f, "2")(s.Count())
			return err
		})
		f.has("[{b 5} {c 2}]")
		f.overtaken(func(s space.Tx[item]) {
			expect(f, "2")(s.Count())
			f.write(item{"e", 1})
		})
	}},
}

func TestJavaSpaces(t *testing.T) {
	t.Parallel()
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		for i, r := range requirements {
			name := fmt.Sprintf("%02d_%s", i+1, r.name)
			t.Run(name, func(t *testing.T) {
				r.check(&fixture{t, t.Context(), name, a, b, space.New[item](a, name), space.New[item](b, name)})
			})
		}
	})
}

type item struct {
	Name string
	N    int
}

// A fixture is a space of its own, as two nodes have it.
type fixture struct {
	*testing.T
	ctx          context.Context
	name         string
	a, b         *distgear.Node
	mine, theirs *space.Space[item]
}

func (f *fixture) write(items ...item) {
	f.Helper()
	for _, i := range items {
		_, err := f.mine.Write(f.ctx, i)
		must(f, err)
	}
}

func (f *fixture) has(want string) {
	f.Helper()
	expect(f, want)(values(f.theirs.List(f.ctx)))
}

// waiting starts a call, and returns when so many wait at the space.
func (f *fixture) waiting(count int, call func(context.Context, ...space.Pattern) (item, error), patterns ...space.Pattern) func() (item, error) {
	f.Helper()
	result := later(func() (item, error) { return call(f.ctx, patterns...) })
	awaitWaiters(f, f.a, f.name, count)
	return result
}

// waitingIn starts a transaction at the other node, and returns when its first attempt has made a call.
func (f *fixture) waitingIn(call func(space.Tx[item], ...space.Pattern) (item, error)) func() (item, error) {
	called := make(chan struct{}, 10) // so that attempts do not block
	result := later(func() (v item, err error) {
		err = shared.Atomically(f.ctx, f.b, func(tx *shared.Tx) (err error) {
			v, err = call(f.theirs.In(tx))
			called <- struct{}{}
			return err
		})
		return v, err
	})
	<-called
	return result
}

// watch starts a watch, and returns a function that expects its next changes.
func (f *fixture) watch(patterns ...space.Pattern) func(want ...string) {
	next, stop := iter.Pull2(f.theirs.Watch(f.ctx, patterns...))
	f.Cleanup(stop)

	number := 0
	return func(want ...string) {
		f.Helper()
		for _, text := range want {
			number++
			c, err, _ := next()
			expect(f, fmt.Sprint(number, " ", text))(c.Number, c.Kind, c.Entry.Value, err)
		}
	}
}

func (f *fixture) once(body func(space.Tx[item]) error) error {
	return shared.Atomically(f.ctx, f.a, func(tx *shared.Tx) error { return body(f.mine.In(tx)) }, shared.Attempts(1))
}

func (f *fixture) commit(body func(space.Tx[item]) error) {
	f.Helper()
	must(f, f.once(body))
}

func (f *fixture) abort(body func(space.Tx[item])) {
	f.Helper()
	aborted := errors.New("aborted")
	is(f, f.once(func(s space.Tx[item]) error { body(s); return aborted }), aborted)
}

func (f *fixture) overtaken(body func(space.Tx[item])) {
	f.Helper()
	is(f, f.once(func(s space.Tx[item]) error { body(s); s.Write(item{"never", 0}); return nil }), shared.ErrConflict)
	expect(f, "0")(f.theirs.Count(f.ctx, space.Eq("Name", "never")))
}
