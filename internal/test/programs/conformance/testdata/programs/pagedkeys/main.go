// All operations on paged maps, with each kind of key, on maps that are local variables.
package main

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"runtime"
	"strings"
	"unsafe"
)

type value struct{ N int }

type mixed struct {
	odd  bool
	name string
	n    int16
}

// Go does not compare blank fields.
type blank struct {
	_     struct{}
	n     [2]int16
	_     float32
	names [2]string
	_     int64
}

// The settings name this map, so the program fails unless the map can be paged.
var blanks = map[blank]*value{}

var shelves = map[int]*struct{ any }{}

const count = 1200

func try[K comparable](key func(int) K) {
	m := map[K]*value{}
	for i := range 500 {
		m[key(i)] = &value{i}
	}

	// The map becomes paged within this range.
	old := 0
	for _, v := range m {
		for i := len(m); i < count; i++ {
			m[key(i)] = &value{i}
		}
		if v.N < 500 {
			old++
		}
	}
	m[key(7)] = nil
	runtime.GC()

	v, found := m[key(7)]
	_, absent := m[key(count)]
	delete(m, key(7))
	delete(m, key(count))
	fmt.Println(old, v, found, absent, len(m), m[key(9)] == m[key(9)])

	// Of each pair, the one that comes first deletes the other.
	pairs := 0
	clone := maps.Clone(m)
	for k, v := range clone {
		if k != key(v.N) || m[k] != v {
			panic(k)
		}
		delete(clone, key(v.N^1))
		if pairs++; pairs == 300 {
			runtime.GC()
		}
	}
	fmt.Println(pairs, len(clone), len(m))

	for len(clone) > 580 {
		for k := range clone {
			delete(clone, k)
			break
		}
	}
	clear(m)
	m[key(1)] = &value{-1}
	fmt.Println(len(m), m[key(1)].N, m[key(2)], len(maps.Collect(maps.All(clone))))
}

func main() {
	try(func(i int) int { return i - 600 })
	try(func(i int) uint32 { return uint32(i) << 16 })
	try(func(i int) int16 { return int16(-i) })
	try(func(i int) string { return strings.Repeat("\xff", i) })
	try(func(i int) [2]int32 { return [2]int32{int32(i % 7), int32(i)} })
	try(func(i int) mixed { return mixed{i%2 == 1, strings.Repeat("a", i%300), int16(i / 300)} })
	try(func(i int) float64 { return float64(i) }) // never paged

	m := map[string]*value{}
	for i := range count {
		m[fmt.Sprint(i)] = &value{i}
	}
	runtime.GC()
	m["1"], m["2"] = m["2"], m["1"]
	done := make(chan bool)
	go func() {
		reflect.ValueOf(m).SetMapIndex(reflect.ValueOf("5"), reflect.Value{})
		text, _ := json.Marshal(m)
		var again map[string]*value
		fmt.Println(json.Unmarshal(text, &again), crc32.ChecksumIEEE(text), reflect.DeepEqual(maps.Clone(m), again))
		done <- true
	}()
	<-done
	fmt.Println(len(m))

	// A range ends although its body adds greater keys.
	for key, v := range m {
		m[key+".bak"] = v
	}
	fmt.Println(m["1.bak"].N)

	// Keys that differ only in a blank field are equal.
	for i := range 100 {
		k := blank{n: [2]int16{1, int16(i % 50)}, names: [2]string{"a", "b"}}
		*(*int64)(unsafe.Add(unsafe.Pointer(&k), unsafe.Sizeof(k)-8)) = int64(i)
		blanks[k] = &value{i}
	}
	runtime.GC()
	sum := 0
	for k, v := range blanks {
		sum += v.N - int(k.n[1]) + len(k.names[1])
	}
	fmt.Println(len(blanks), sum, blanks[blank{n: [2]int16{1, 7}, names: [2]string{"a", "b"}}].N)

	// A paged map within an evicted value.
	type shelf struct{ values map[string]*value }
	for i := range 20 {
		shelves[i] = &struct{ any }{&shelf{m}}
	}
	runtime.GC()
	fmt.Println(shelves[3].any.(*shelf).values["77"].N)

	deleteMany()
}

var byByte = map[uint8]*value{}

// deleteMany deletes more evicted entries than a map remembers without telling the store.
func deleteMany() {
	m := map[int]*value{}
	for i := range 4500 {
		m[i] = &value{i}
		byByte[uint8(i)] = m[i]
	}
	runtime.GC()
	for i := range 4300 {
		delete(m, i)
	}
	m[5] = &value{-5}
	runtime.GC()

	sum := 0
	for _, v := range m {
		sum += v.N
	}
	fmt.Println(len(m), sum, m[4], m[4299], len(byByte), byByte[200].N, byByte[4499%256] == m[4499])
}
