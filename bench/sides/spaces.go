package sides

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/space"
)

// spaceAnswers is valueAnswers for the rows about transactions and tuple spaces.
func spaceAnswers(sp spec, n *distgear.Node, answers map[string]func(string) (reply, error)) bool {
	ctx := context.Background()
	s := numberSpace{space.New[order](n, "space")}

	switch sp.Row {
	case "shared-tx", "shared-tx-uncached":
		MapAnswers(sp, newTwoMaps(sp, n), answers)
	case "shared-alone-tx":
		answers["run"] = func(string) (reply, error) { return measureTransfers(sp, n) }
	case "shared-space", "shared-space-many":
		p := &queueLoad{put: s.put, take: s.take, done: make([]int, sp.Callers)}
		if sp.Row == "shared-space-many" {
			p.batched = s
		}
		p.register(sp, answers)
	case "shared-alone-space":
		answers["run"] = func(string) (reply, error) {
			return measureQueue(sp, func(v int64) error { return s.put(ctx, v) }, func() (int64, error) { return s.take(ctx) })
		}
	case "shared-space-pattern", "shared-alone-space-pattern":
		answers["run"] = func(string) (reply, error) { return measurePatterns(sp, n) }
	case "shared-memory-tuple":
		answers["heap"] = heapAnswer(sp)
		answers["fill"] = func(string) (reply, error) {
			_, err := s.fill(sp.Count)
			return reply{Calls: uint64(sp.Count)}, err
		}
	default:
		return false
	}
	return true
}

// numberSpace is a space that carries numbers, each in an order.
type numberSpace struct{ *space.Space[order] }

const firstOrderID = 1e9 // so that orders have 100 bytes

func numbered(v int64) order {
	o := orderOf(0, 0)
	o.ID = firstOrderID + uint64(v)
	return o
}

func (o *order) number() int64 { return int64(o.ID - firstOrderID) }

func (s numberSpace) put(ctx context.Context, v int64) error {
	_, err := s.Write(ctx, numbered(v))
	return err
}

func (s numberSpace) take(ctx context.Context) (int64, error) {
	o, err := s.Take(ctx)
	return o.number(), err
}

func (s numberSpace) PutAll(ctx context.Context, items ...int64) (int, error) {
	orders := make([]order, len(items))
	for i, v := range items {
		orders[i] = numbered(v)
	}
	ids, err := s.WriteAll(ctx, orders)
	return len(ids), err
}

func (s numberSpace) TakeN(ctx context.Context, most int) ([]int64, error) {
	orders, err := s.TakeUpTo(ctx, most)
	items := make([]int64, len(orders))
	for i := range orders {
		items[i] = orders[i].number()
	}
	return items, err
}

// fill writes the numbers below count, and returns how long the first read by a pattern takes then.
func (s numberSpace) fill(count int) (time.Duration, error) {
	ctx := context.Background()
	for next := 0; next < count; {
		var items []int64
		for ; next < count && len(items) < 4096; next++ {
			items = append(items, int64(next))
		}
		if _, err := s.PutAll(ctx, items...); err != nil {
			return 0, err
		}
	}

	began := time.Now()
	_, err := s.Read(ctx, space.Eq("ID", numbered(int64(count-1)).ID))
	return time.Since(began), err
}

// measurePatterns times takes by a pattern out of few entries, and out of sp.Count.
func measurePatterns(sp spec, n *distgear.Node) (reply, error) {
	ctx := context.Background()
	var ns []float64
	var indexing time.Duration

	for i, count := range []int{min(1000, sp.Count), sp.Count} {
		s := numberSpace{space.New[order](n, fmt.Sprint("space ", i))}
		var err error
		if indexing, err = s.fill(count); err != nil {
			return reply{}, err
		}

		r, err := measureThroughput(sp, func(caller int) func(int) error {
			return func(k int) error {
				want := numbered(int64(rand.IntN(max(count/sp.Callers, 1))*sp.Callers+caller) % int64(count)) // of this caller alone
				got, err := s.Take(ctx, space.Eq("ID", want.ID))
				if err == nil && got != want {
					return errWrongAnswer(caller, k)
				}
				if err == nil {
					_, err = s.Write(ctx, got)
				}
				return err
			}
		})
		if err != nil {
			return reply{}, err
		}
		ns = append(ns, 1e9/max(r.Values["rate"], 1))
	}
	return reply{Values: map[string]float64{"few": ns[0], "growth": ns[1] / ns[0], "index": float64(indexing.Milliseconds())}}, nil
}
