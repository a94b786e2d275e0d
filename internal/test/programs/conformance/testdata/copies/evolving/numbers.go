package main

// This file has a number in each kind of place. The second build widens all but others and counts.

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
)

// These are roots.
var (
	serial signed
	ranks  = map[string]signed{}
	recent = make([]signed, 2)
)

type (
	score  signed
	vector [2]decimal
	tally  map[int8]signed
	line   struct {
		isSet  bool
		amount signed
	}
)

type numbers struct {
	field   signed
	price   decimal
	small   byteOrMore
	array   [3]signed
	slice   []signed
	long    []signed
	others  []int32
	pointer *signed
	lines   []line
	scores  []score
	vectors []vector
	offsets map[uint64]unsigned
	counts  map[uint64]uint32
	nested  map[int]map[uint64]unsigned
	many    map[int]signed
	unused  map[bool][]signed
	tally   tally
	boxed   any
	queue   chan line
	hits    counter
	latest  atomic.Pointer[score]
	byScore any
}

func newNumbers() *numbers {
	n := &numbers{
		slice: []signed{-1, -2, -3}, long: make([]signed, 1<<20), others: []int32{-1, -2, -3}, pointer: new(signed), lines: make([]line, 2),
		scores: make([]score, 3), vectors: make([]vector, 2), offsets: map[uint64]unsigned{}, many: map[int]signed{},
		counts: map[uint64]uint32{}, nested: map[int]map[uint64]unsigned{},
		unused: map[bool][]signed{}, tally: tally{}, boxed: score(0), queue: make(chan line, 1),
	}
	for i := range 600 {
		n.many[i] = signed(-i)
	}
	return n
}

// access assigns a value unless that is empty, and returns the present one.
func (n *numbers) access(name, value string) string {
	places := map[string]any{
		"root": &serial, "field": &n.field, "price": &n.price, "small": &n.small, "array": &n.array[1], "slice": &n.slice[1], "long": &n.long[900_000],
		"recent": &recent[1], "others": &n.others[1], "pointer": n.pointer, "lines": &n.lines[1].amount, "scores": &n.scores[1], "vectors": &n.vectors[1][1],
	}
	if place := places[name]; place != nil {
		fmt.Sscan(value, place)
		return fmt.Sprint(reflect.ValueOf(place).Elem())
	}

	switch name {
	case "offsets":
		return accessEntry(n.offsets, 7, value)
	case "ranks":
		return accessEntry(ranks, "ann", value)
	case "counts":
		return accessEntry(n.counts, 7, value)
	case "nested":
		if value != "" {
			n.nested[1] = map[uint64]unsigned{}
		}
		return accessEntry(n.nested[1], 7, value)
	case "many":
		return accessEntry(n.many, 599, value)
	case "tally":
		return accessEntry(n.tally, 1, value)
	case "unused":
		if value != "" {
			n.unused[true] = append(n.unused[true], parse[signed](value))
		}
		return fmt.Sprint(n.unused[true][len(n.unused[true])-1])
	case "grown":
		if value != "" {
			n.slice = append(n.slice[:3:3], parse[signed](value))
		}
		return fmt.Sprint(n.slice[3])
	case "boxed":
		if value != "" {
			n.boxed = parse[score](value)
		}
		return fmt.Sprint(n.boxed)
	case "queue":
		if value != "" && len(n.queue) > 0 {
			<-n.queue
		}
		if value != "" {
			n.queue <- line{true, parse[signed](value)}
		}
		first := <-n.queue
		n.queue <- first
		return fmt.Sprint(first.amount)
	case "hits":
		if value != "" {
			n.hits.Store(parse[signed](value))
		}
		return fmt.Sprint(n.hits.Load())
	case "burst": // each assignment is a step, and they mostly travel together
		for word := range strings.FieldsSeq(value) {
			n.hits.Store(parse[signed](word))
		}
	case "latest":
		if value != "" {
			latest := parse[score](value)
			n.latest.Store(&latest)
		}
		return fmt.Sprint(*n.latest.Load())
	case "key":
		n.byScore = map[score]bool{1: true}
	}
	return "ok"
}

func parse[T any](text string) (value T) {
	fmt.Sscan(text, &value)
	return value
}

func accessEntry[K comparable, V any](m map[K]V, key K, value string) string {
	if value != "" {
		m[key] = parse[V](value)
	}
	return fmt.Sprint(m[key])
}
