package main

// This file changes values of all kinds at random, and compares them with a private replay.

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type zoo struct {
	items   []item
	points  []point
	grid    [3][2]item
	byKey   map[key]item
	byItem  map[*item][2]point
	byAny   sync.Map
	values  [40]any
	queue   chan item
	chain   *link[item]
	latest  atomic.Pointer[point]
	history list.List
}

type link[T any] struct {
	value T
	next  *link[T]
}

//go:noinline
func prepend[T any](value T, next *link[T]) *link[T] { return &link[T]{value, next} }

var errSoldOut = fmt.Errorf("sold %s", "out")

func newZoo() []*zoo {
	return []*zoo{{items: make([]item, 1), byKey: map[key]item{}, byItem: map[*item][2]point{}, queue: make(chan item, 3)}}
}

func (z *zoo) mutate(step int) {
	n := int(uint64(step+1) * 0x9e3779b97f4a7c15 >> 40)
	some, fresh := &z.items[n/7%len(z.items)], item{name: strconv.Itoa(n), count: int16(n), at: point{x: int32(n), y: 2}}

	switch step % 12 {
	case 0:
		// What append would allocate depends on the size of an item, which differs between builds.
		if len(z.items) == cap(z.items) {
			z.items = append(make([]item, 0, len(z.items)+5), z.items...)
		}
		z.items = append(z.items, fresh)
	case 1:
		*some, z.items[0] = z.items[0], *some
	case 2:
		for i := n % 3; i < 70; i += 2 {
			some.bits[i]++
		}
		some.next = &fresh
	case 3:
		points := make([]point, len(z.points)+9)
		copy(points, z.points)
		z.points, points[n%len(points)] = points[n%2:], fresh.at
	case 4:
		z.grid[n%3][n/3%2], z.points[n%len(z.points)].y = *some, int32(n)
	case 5:
		z.byKey[key{name: "k", id: int8(n % 5)}] = fresh
		delete(z.byKey, key{name: "k", id: int8(n / 5 % 5)})
		z.byItem[some] = [2]point{1: fresh.at}
	case 6:
		z.byAny.Store(anyKeys()[n%5], n)
		z.byAny.Delete(anyKeys()[n/5%5])
	case 7:
		if len(z.queue) == cap(z.queue) {
			*some = <-z.queue
		}
		z.queue <- fresh
	case 8:
		z.chain = prepend(fresh, z.chain)
		z.latest.Store(&some.at)
		z.history.PushFront(fresh.at)
	default:
		z.values[n%len(z.values)] = z.valueFor(step/12*3+step%3, some, &fresh)
	}
}

func anyKeys() []any {
	return []any{"text", 7, key{name: "k", id: 1}, io.EOF, netip.MustParseAddr("10.0.0.1")}
}

func (z *zoo) valueFor(n int, some, fresh *item) any {
	type key string
	ctx, cancel := context.WithCancel(context.Background())
	cancel()

	values := []any{
		nil, uint8(5), int64(5), "constant", strings.Repeat("long", 300+n), 1.5i, struct{}{}, []int{}, [2]point{fresh.at},
		some, &some.at, &some.at.x, &some.count, &z.grid[1][1].name, some.bits[3:9], z.grid[2][:], *fresh,
		label{text: "constant"}, label{text: fresh.name}, point{}, wrapper{item: some}, oldValue(), map[string]any{"a": []any{true, n}},
		io.EOF, fs.ErrNotExist, errSoldOut, fmt.Errorf("wrapped: %w", io.EOF), greet, fresh.String, reflect.TypeFor[point](),
		time.Unix(int64(n), 0), time.Unix(1, 0).In(time.FixedZone("far", 3600)), big.NewInt(int64(n)), net.IPv4zero, net.IPv6loopback,
		key("local"), (*link[key])(nil), ctx, printer(level(n)), printer(n), some.at.String,
		func() string { return some.name[min(1, len(some.name)):] }, func() string { return some.name[:min(1, len(some.name))] },
		func() string { cancel(); return "cancelled" },
	}
	return values[n%len(values)]
}

func printer[T any](value T) func() string {
	return func() string { return fmt.Sprintf("%T %v", value, value) }
}

type level int

func (p point) String() string { return fmt.Sprint(p.x, p.y) }

func (i *item) String() string {
	if i == nil {
		return "nil"
	}
	return fmt.Sprintf("%v %s %d %x %v", i.at, i.name, i.count, i.bits, i.next)
}

func describe(v any) string {
	switch v := v.(type) {
	case item:
		return v.String()
	case []item:
		return v[0].String() + v[1].String()
	case wrapper:
		return v.item.String()
	case *int16, *int32, *string:
		return fmt.Sprint(reflect.ValueOf(v).Elem())
	case func() string:
		return v()
	case context.Context:
		return describe(v.Err())
	case error:
		return fmt.Sprint(v, errors.Is(v, io.EOF), errors.Is(v, fs.ErrNotExist), errors.Is(v, errSoldOut))
	case time.Time:
		return fmt.Sprint(v, v.Location() == time.Local)
	}
	return fmt.Sprintf("%T %v", v, v)
}

func (z *zoo) lines() []string {
	lines := []string{fmt.Sprint(z.points, len(z.byKey), len(z.byItem), len(z.queue), z.latest.Load())}
	for i := range z.items {
		lines = append(lines, fmt.Sprint(&z.items[i], z.byItem[&z.items[i]]))
	}
	for i, k := range anyKeys() {
		lines = append(lines, describe(z.grid[i%3][:]), describe(z.byKey[key{name: "k", id: int8(i)}]), fmt.Sprint(z.byAny.Load(k)))
	}
	for _, v := range z.values {
		lines = append(lines, describe(v))
	}
	for l, e := z.chain, z.history.Front(); l != nil; l, e = l.next, e.Next() {
		lines = append(lines, describe(l.value), describe(e.Value))
	}
	return lines
}

// verify returns the number of steps, or the first difference.
func (z *zoo) verify(steps int) any {
	replay := newZoo()[0]
	for step := range steps {
		replay.mutate(step)
	}

	got, want := z.lines(), replay.lines()
	for i := 0; !slices.Equal(got, want); i++ {
		if got[i] != want[i] {
			return fmt.Sprintf("line %d is %.300s, want %.300s", i, got[i], want[i])
		}
	}
	return steps
}
