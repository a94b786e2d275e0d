package machine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine/table"
)

// claimsModel follows a queue by its effects alone.
type claimsModel struct {
	queued     map[string]bool // items are named so that they sort in the order of their puts
	claims     map[Who][]string
	rejectedBy map[string][]Session
	putting    map[Who]string
	waiting    map[Who]bool // takers
}

// firstFor returns the oldest item that a session has not rejected, or "".
func (m *claimsModel) firstFor(s Session) string {
	for _, item := range slices.Sorted(maps.Keys(m.queued)) {
		if !slices.Contains(m.rejectedBy[item], s) {
			return item
		}
	}
	return ""
}

func (m *claimsModel) release(claim Who) {
	for _, item := range m.claims[claim] {
		m.queued[item] = true
	}
	delete(m.claims, claim)
}

func (m *claimsModel) follow(e Effect[string]) error {
	switch delete(m.waiting, e.To); {
	case e.Code == OK:
		m.queued[m.putting[e.To]] = true
	case e.Code == Granted && e.Val != m.firstFor(e.To.Session):
		return fmt.Errorf("%v gets %q instead of %q", e.To, e.Val, m.firstFor(e.To.Session))
	case e.Code == Granted:
		delete(m.queued, e.Val)
		m.claims[e.To] = append(m.claims[e.To], e.Val)
	}
	return nil
}

// Each item is in one place until it is confirmed, and a claim gets the oldest one that it can use, wherever the
// items are stored, and whenever a snapshot is taken.
func TestQueue_RandomClaims(t *testing.T) {
	codec := &Codec[string]{Encode: func(s string) string { return s }, Decode: func(s string) string { return s }}
	for seed := range uint64(40) {
		rng, pool := rand.New(rand.NewPCG(seed, 0)), table.NewPool(nil)
		bound := Bound{Capacity: int(seed % 3 * 6)}
		m := claimsModel{map[string]bool{}, map[Who][]string{}, map[string][]Session{}, map[Who]string{}, map[Who]bool{}}
		q := &Queue[string]{}
		q.SetCodec(codec)

		var frozen *FrozenQueue[string]
		var parts queuesParts
		var then []byte
		for step := range 400 {
			var out Out[string]
			who := Who{Session: Session(1 + rng.IntN(3)), Req: uint64(step + 1)}
			claim := Who{Session: 9}
			if claims := q.held.claimsInOrder(); len(claims) > 0 {
				claim = claims[rng.IntN(len(claims))]
			}

			switch k := rng.IntN(100); {
			case k < 40:
				who.Session = 4 // it never ends
				m.putting[who] = fmt.Sprintf("%03d%s", step, strings.Repeat(".", 900))
				q.Put(&out, who, m.putting[who], bound, true)
			case k < 45:
				front, end := q.Numbers()
				limit := front + rng.Uint64N(2)
				var numbered string
				if front < min(limit, end) {
					numbered = q.Numbered(front)
				}
				v, ok := q.TakeBelow(&out, who.Session, limit)
				if ok && (v != numbered || v != m.firstFor(who.Session)) {
					t.Fatalf("seed %d step %d: TakeBelow removes %.3s", seed, step, v)
				}
				delete(m.queued, v)
			case k < 60:
				m.waiting[who] = true
				q.Claim(&out, who, 1+rng.IntN(3), rng.IntN(2) == 0)
			case k < 78:
				var rejected []int
				for i, item := range m.claims[claim] {
					if rng.IntN(4) == 0 {
						rejected = append(rejected, i)
						m.queued[item], m.rejectedBy[item] = true, append(m.rejectedBy[item], claim.Session)
					}
				}
				if held := q.Confirm(&out, claim, rejected); held != (m.claims[claim] != nil) {
					t.Fatalf("seed %d step %d: Confirm reports %t", seed, step, held)
				}
				delete(m.claims, claim)
			case k < 85:
				m.release(claim)
				q.Release(&out, claim)
			case k < 88:
				for held := range m.claims {
					if held.Session == who.Session {
						m.release(held)
					}
				}
				for item, by := range m.rejectedBy {
					m.rejectedBy[item] = slices.DeleteFunc(by, func(s Session) bool { return s == who.Session })
				}
				maps.DeleteFunc(m.waiting, func(w Who, _ bool) bool { return w.Session == who.Session })
				q.Expire(&out, who.Session)
			case k < 94:
				q.Evict(pool)
			case frozen == nil && k < 97:
				parts, then = queuesParts{}, q.AppendBinary(nil, queuesText)
				frozen = q.Freeze(&parts, queuesText)
			case frozen == nil:
				if err := q.Restore(q.AppendBinary(nil, queuesText), queuesParse); err != nil {
					t.Fatalf("seed %d step %d: %v", seed, step, err)
				}
			}

			if frozen != nil && step%3 == 0 && frozen.Next(1) {
				if frozen = nil; !bytes.Equal(parts.thaw(t).AppendBinary(nil, queuesText), then) {
					t.Fatalf("seed %d step %d: the snapshot is not the state at its beginning", seed, step)
				}
			}
			for _, e := range out.Effects {
				if err := m.follow(e); err != nil {
					t.Fatalf("seed %d step %d: %.200v", seed, step, err)
				}
			}
			for w := range m.waiting {
				if item := m.firstFor(w.Session); item != "" {
					t.Fatalf("seed %d step %d: %v waits beside item %.3s", seed, step, w, item)
				}
			}
			if q.Length() != len(m.queued) || len(q.held.claims) != len(m.claims) || !q.valid() {
				t.Fatalf("seed %d step %d: %d items and %d claims, want %d and %d; valid: %t",
					seed, step, q.Length(), len(q.held.claims), len(m.queued), len(m.claims), q.valid())
			}
		}
	}
}

// Beyond the limit, a rejected item is granted again, so its taker fails instead of waiting.
func TestQueue_RejectsWithinALimit(t *testing.T) {
	var q Queue[string]
	var out Out[string]
	var positions []int
	for i := range MaxRejected + 1 {
		q.Put(&out, Who{}, fmt.Sprint(i), Bound{}, false)
		positions = append(positions, i)
	}

	claim := Who{Session: 1, Req: 1}
	q.Claim(&out, claim, len(positions), false)
	q.Confirm(&out, claim, positions)
	length := q.Length()
	q.Claim(&out, Who{Session: 1, Req: 2}, 1, false)
	if next := out.Effects[len(out.Effects)-1].Val; next != fmt.Sprint(MaxRejected) || length != len(positions) {
		t.Errorf("the next of %d items is %q", length, next)
	}
}
