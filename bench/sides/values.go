package sides

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/shared"
)

// valueAnswers registers a node's answers for a row about maps or queues. It reports whether sp.Row
// is such a row.
func valueAnswers(sp spec, n *distgear.Node, answers map[string]func(string) (reply, error)) bool {
	ctx := context.Background()
	m := func() *shared.Map[string, string] { return shared.NewMap[string, string](n, "map") }

	switch sp.Row {
	case "shared-alone-map-load", "shared-alone-map-store":
		m := m()
		answers["run"] = func(string) (reply, error) {
			return measureMap(sp, func(k string) (string, bool, error) { return m.Load(ctx, k) }, func(k, v string) error { return m.Store(ctx, k, v) })
		}
	case "shared-alone-queue":
		q := shared.NewQueue[int64](n, "queue", sp.Count)
		answers["run"] = func(string) (reply, error) {
			return measureQueue(sp, func(v int64) error { return q.Put(ctx, v) }, func() (int64, error) { return q.Take(ctx) })
		}
	case "shared-map", "shared-map-latency":
		MapAnswers(sp, gearMap{m()}, answers)
	case "shared-queue", "shared-queue-many":
		q := shared.NewQueue[int64](n, "queue", queueCapacity)
		p := &queueLoad{put: q.Put, take: q.Take, done: make([]int, sp.Callers)}
		if sp.Row == "shared-queue-many" {
			p.batched = q
		}
		p.register(sp, answers)
	case "shared-memory-entry":
		answers["heap"] = heapAnswer(sp)
		answers["fill"] = func(string) (reply, error) {
			m := m()
			r, err := fill(sp, func(ctx context.Context, i int) error { return m.Store(ctx, entryKey(i), entryValue(i)) })
			if err != nil {
				return r, err
			}
			if got, err := m.Len(ctx); err != nil || got != sp.Count {
				return r, fmt.Errorf("the map has %d entries, not %d: %w", got, sp.Count, err)
			}
			return r, nil
		}
	default:
		return false
	}
	return true
}

// goValueAnswers is valueAnswers for sync.Map and channels.
func goValueAnswers(sp spec, answers map[string]func(string) (reply, error)) bool {
	switch sp.Row {
	case "shared-alone-map-load", "shared-alone-map-store":
		var m sync.Map
		answers["run"] = func(string) (reply, error) {
			load := func(k string) (string, bool, error) {
				v, ok := m.Load(k)
				s, _ := v.(string)
				return s, ok, nil
			}
			return measureMap(sp, load, func(k, v string) error { m.Store(k, v); return nil })
		}
	case "shared-alone-queue":
		q := make(chan int64, sp.Count)
		answers["run"] = func(string) (reply, error) {
			return measureQueue(sp, func(v int64) error { q <- v; return nil }, func() (int64, error) { return <-q, nil })
		}
	case "shared-alone-space":
		q := make(chan order, sp.Count)
		answers["run"] = func(string) (reply, error) {
			return measureQueue(sp, func(v int64) error { q <- numbered(v); return nil }, func() (int64, error) { o := <-q; return o.number(), nil })
		}
	default:
		return false
	}
	return true
}

func entryKey(i int) string { return fmt.Sprintf("key-%06d", i) }

// entryValue returns 100 bytes that name entry i.
func entryValue(i int) string {
	s := fmt.Sprintf("value of entry %06d ", i)
	return s + strings.Repeat("x", payloadSize-len(s))
}

// measureMap fills a map, then times loads or stores of its entries, depending on the row.
func measureMap(sp spec, load func(string) (string, bool, error), store func(k, v string) error) (reply, error) {
	keys, values := make([]string, sp.Count), make([]string, sp.Count)
	for i := range keys {
		keys[i], values[i] = entryKey(i), entryValue(i)
		if err := store(keys[i], values[i]); err != nil {
			return reply{}, err
		}
	}

	at := func(k int) int { return int(uint32(k) * 2654435761 % uint32(len(keys))) }
	if sp.Row == "shared-alone-map-load" {
		return proc.Paced(sp, func(k int) error {
			i := at(k)
			v, ok, err := load(keys[i])
			if err == nil && (!ok || v != values[i]) {
				err = errWrongAnswer(0, k)
			}
			return err
		})
	}

	last := make([]int, len(keys)) // number of each key's last store, plus one; 0 means none
	r, err := proc.Paced(sp, func(k int) error {
		i := at(k)
		last[i] = k + 1
		return store(keys[i], values[k%len(values)])
	})

	// Every key must have the value that was stored last.
	for i, k := range last {
		if err != nil {
			break
		}
		want := values[i]
		if k > 0 {
			want = values[(k-1)%len(values)]
		}
		var v string
		if v, _, err = load(keys[i]); err == nil && v != want {
			err = fmt.Errorf("%s is not what was stored last", keys[i])
		}
	}
	return r, err
}

// measureQueue times put and take within one goroutine, then from one goroutine to another.
func measureQueue(sp spec, put func(int64) error, take func() (int64, error)) (reply, error) {
	r, err := proc.Paced(sp, func(k int) error {
		if err := put(int64(k)); err != nil {
			return err
		}
		v, err := take()
		if err == nil && v != int64(k) {
			err = errWrongAnswer(0, k)
		}
		return err
	})
	if err != nil {
		return r, err
	}

	n := max(int(sp.Window.Nanoseconds()/200), 100)
	var wg sync.WaitGroup
	var putErr error
	began := time.Now()
	wg.Go(func() {
		for k := 0; k < n && putErr == nil; k++ {
			putErr = put(int64(k))
		}
	})
	for k := 0; k < n && err == nil; k++ {
		var v int64
		if v, err = take(); err == nil && v != int64(k) {
			err = errWrongAnswer(0, k)
		}
	}
	took := time.Since(began)

	wg.Wait()
	r.Values["between"] = float64(took) / float64(n)
	return r, errors.Join(err, putErr)
}

// Map is a side's durable map.
type Map interface {
	Store(ctx context.Context, key, value string) error
	Load(ctx context.Context, key string) (value string, ok bool, err error)
	Len(ctx context.Context) (int, error)
}

// gearMap is DistGear's Map.
type gearMap struct{ *shared.Map[string, string] }

func (m gearMap) Store(ctx context.Context, key, value string) error {
	return m.Map.Store(ctx, key, value)
}

// MapAnswers registers the answers for the rows shared-map and shared-map-latency.
func MapAnswers(sp proc.Spec, m Map, answers map[string]func(string) (proc.Reply, error)) {
	s := &mapLoad{m: m, done: make([]int, sp.Callers)}
	answers["run"] = func(string) (reply, error) { return s.run(sp) }
	answers["done"] = func(string) (reply, error) { return reply{URL: encodeArg(s.done)}, nil }
	answers["check"] = func(arg string) (reply, error) { return reply{}, s.check(arg) }
}

// mapLoad stores entries of a shared map. Each caller has eight keys; its store number k goes to
// key k % 8.
type mapLoad struct {
	m    Map
	done []int // stores by caller
}

func storeKey(caller, k int) string { return fmt.Sprintf("caller-%03d-%d", caller, k%ringSize) }

// storeValue returns a value of 100 bytes. It allocates only once, so that it does not dominate the
// measurement.
func storeValue(caller, k int) string {
	var b [payloadSize]byte
	s := append(b[:0], "caller "...)
	s = strconv.AppendInt(s, int64(caller), 10)
	s = append(s, " store "...)
	s = strconv.AppendInt(s, int64(k), 10)
	s = append(s, ' ')
	return string(append(s, filler[len(s):]...))
}

var filler = strings.Repeat("x", payloadSize)

func (s *mapLoad) run(sp spec) (reply, error) {
	ctx := context.Background()
	measure := measureThroughput
	if sp.Row == "shared-map-latency" {
		measure = measureLatency
	}

	return measure(sp, func(caller int) func(int) error {
		var keys [ringSize]string
		for i := range keys {
			keys[i] = storeKey(caller, i)
		}
		return func(k int) error {
			err := s.m.Store(ctx, keys[k%ringSize], storeValue(caller, k))
			if err == nil {
				s.done[caller] = k + 1
			}
			return err
		}
	})
}

// check verifies the last stores of another process. arg is that process's done, as JSON.
func (s *mapLoad) check(arg string) error {
	var done []int
	if err := json.Unmarshal([]byte(arg), &done); err != nil {
		return err
	}

	ctx := context.Background()
	_, err := fill(spec{Count: len(done)}, func(ctx context.Context, c int) error {
		for k := max(0, done[c]-ringSize); k < done[c]; k++ {
			v, ok, err := s.m.Load(ctx, storeKey(c, k))
			if err != nil {
				return err
			}
			if !ok || v != storeValue(c, k) {
				return fmt.Errorf("caller %d stored %d times; its store %d is not there: %q", c, done[c], k, v)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	entries := 0
	for _, n := range done {
		entries += min(n, ringSize)
	}
	if n, err := s.m.Len(ctx); err != nil || n != entries {
		return errors.Join(err, fmt.Errorf("the map has %d entries, not %d", n, entries))
	}
	return nil
}

// A batchQueue moves several items in one call.
type batchQueue interface {
	PutAll(ctx context.Context, items ...int64) (int, error)
	TakeN(ctx context.Context, most int) ([]int64, error)
}

// queueLoad is the producing or the consuming end of a queue. Item k of caller c is c<<40 | k.
type queueLoad struct {
	put     func(context.Context, int64) error
	take    func(context.Context) (int64, error)
	batched batchQueue // if set, it is used instead
	done    []int      // items put, by caller

	taken atomic.Int64
	mu    sync.Mutex
	got   map[int]map[int]bool // caller → item
	err   error
}

const (
	batchSize     = 64   // items per PutAll or TakeN
	queueCapacity = 8192 // items
)

// register adds the answers of both ends.
func (p *queueLoad) register(sp spec, answers map[string]func(string) (reply, error)) {
	answers["run"] = func(string) (reply, error) { return p.run(sp) }
	answers["done"] = func(string) (reply, error) { return reply{URL: encodeArg(p.done)}, nil }
	answers["take"] = func(string) (reply, error) { p.startConsumers(sp); return reply{}, nil }
	answers["check"] = func(arg string) (reply, error) {
		err := p.check(arg)
		return reply{Calls: uint64(p.taken.Load())}, err
	}
}

func (p *queueLoad) run(sp spec) (reply, error) {
	ctx := context.Background()
	r, err := measureThroughput(sp, func(caller int) func(int) error {
		item := func(k int) int64 { return int64(caller)<<40 | int64(k) }
		if p.batched == nil {
			return func(k int) error {
				err := p.put(ctx, item(k))
				if err == nil {
					p.done[caller] = k + 1
				}
				return err
			}
		}

		items := make([]int64, batchSize)
		return func(k int) error {
			for i := range items {
				items[i] = item(k*batchSize + i)
			}
			n, err := p.batched.PutAll(ctx, items...)
			if err == nil && n != batchSize {
				err = fmt.Errorf("%d of %d items were put", n, batchSize)
			}
			p.done[caller] += n
			return err
		}
	})

	if p.batched != nil && err == nil {
		r.Values["rate"] *= batchSize
	}
	return r, err
}

// startConsumers starts goroutines that take from the queue until the process ends.
func (p *queueLoad) startConsumers(sp spec) {
	p.got = map[int]map[int]bool{}
	ctx := context.Background()
	for range sp.Callers {
		go func() {
			var mine []int64
			for {
				var err error
				mine = mine[:0]
				if p.batched != nil {
					mine, err = p.batched.TakeN(ctx, batchSize)
				} else {
					var v int64
					v, err = p.take(ctx)
					mine = append(mine, v)
				}

				p.mu.Lock()
				if err != nil {
					p.err = err
					p.mu.Unlock()
					return
				}
				for _, v := range mine {
					c, k := int(v>>40), int(v&(1<<40-1))
					if p.got[c] == nil {
						p.got[c] = map[int]bool{}
					}
					if p.got[c][k] {
						p.err = fmt.Errorf("item %d of caller %d was taken twice", k, c)
					}
					p.got[c][k] = true
				}
				p.mu.Unlock()
				p.taken.Add(int64(len(mine)))
			}
		}()
	}
}

// check waits until all items have been taken, and verifies that each was taken once. arg is the
// producer's done, as JSON.
func (p *queueLoad) check(arg string) error {
	var done []int
	if err := json.Unmarshal([]byte(arg), &done); err != nil {
		return err
	}

	total := int64(0)
	for _, n := range done {
		total += int64(n)
	}
	for end := time.Now().Add(20 * time.Second); p.taken.Load() < total && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(20 * time.Millisecond) // give duplicates time to arrive

	p.mu.Lock()
	defer p.mu.Unlock()
	if n := p.taken.Load(); n != total {
		return errors.Join(p.err, fmt.Errorf("%d items were put and %d taken", total, n))
	}
	for c, n := range done {
		if len(p.got[c]) != n || n > 0 && !p.got[c][n-1] {
			return fmt.Errorf("caller %d put %d items, and other %d were taken", c, n, len(p.got[c]))
		}
	}
	return p.err
}

// largeAnswers registers the questions of the row shared-large: "fill" stores sp.Count entries,
// and "all" checks that the map has them all.
func largeAnswers(sp spec, n *distgear.Node, answers map[string]func(string) (reply, error)) {
	m := shared.NewMap[int, string](n, "large")
	answers["fill"] = func(string) (reply, error) {
		return fill(sp, func(ctx context.Context, i int) error { return m.Store(ctx, i, entryValue(i)) })
	}
	answers["all"] = func(string) (reply, error) {
		got, err := m.Len(context.Background())
		if err == nil && got != sp.Count {
			err = fmt.Errorf("the map has %d entries, not %d", got, sp.Count)
		}
		return reply{}, err
	}
}
