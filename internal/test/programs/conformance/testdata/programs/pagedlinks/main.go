// Each way to follow a pointer to an evicted value brings that value in.
package main

import (
	"fmt"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
)

type badge struct{ number int }

func (b *badge) Number() int { return b.number }

type person struct {
	ID int
	badge
	Boss   *person
	scores [20]int
	visits atomic.Int64
	mu     sync.Mutex
}

type lookalike person

func (p person) ByValue() int { return p.ID }

//go:noinline
func load[T any](p *T) T { return *p }

//go:noinline
func first(a, _ person) int { return a.ID }

var people, seen = map[int]*person{}, map[int]int{}

var ways = []func(*person) int{
	func(p *person) int { return p.ID },
	func(p *person) int { return load(p).ID },
	func(p *person) int { return load(&p.ID) },
	func(p *person) int { return first(load(p), *p.Boss) },
	func(p *person) int { return load(&p).scores[3:][0] },
	func(p *person) int { return any(*p).(person).ID },
	func(p *person) int { return reflect.ValueOf(*p).Interface().(person).ID },
	func(p *person) int { return load(&[]interface{ Number() int }{p}[0]).Number() },
	func(p *person) int { return load(&[]interface{ ByValue() int }{p}[0]).ByValue() },
	func(p *person) int { return int(reflect.ValueOf(p).Elem().Field(0).Int()) },
	func(p *person) int { return *(*int)(unsafe.Pointer(p)) },
	func(p *person) int { return *(*int)(unsafe.Add(reflect.ValueOf(p).UnsafePointer(), 8)) },
	func(p *person) int { return unsafe.Slice(p, 1)[0].ID },
	func(p *person) int { return (*lookalike)(p).ID },
	func(p *person) int { return int(p.visits.Add(0)) },
	func(p *person) int { p.mu.Lock(); defer p.mu.Unlock(); return p.ID },
	func(p *person) int { c := make(chan person, 1); c <- *p; return (<-c).ID },
	func(p *person) int { return append([]person(nil), *p)[0].ID },
	func(p *person) int { return map[bool]int{true: 0, false: 1}[*p == person{}] },
	func(p *person) int { return map[person]int{{}: 7}[*p] },
	func(p *person) int { *p = person{Boss: p}; return p.ID },
	func(p *person) (n int) { seen[0], n = p.ID, 1; return seen[0] * n },
	func(p *person) int { *p = person{}; return load(p).ID },
}

func follow(from int) {
	var ids []int
	for i, way := range ways {
		ids = append(ids, way(people[from+90-4*i].Boss)) // downwards: nothing is read ahead
	}
	fmt.Println(ids)
}

func main() {
	for id := 300; id >= 0; id-- {
		people[id] = &person{ID: id, badge: badge{id}, Boss: people[id+1], scores: [20]int{3: id}}
		people[id].visits.Store(int64(id))
	}
	runtime.GC()
	follow(0)

	var wg sync.WaitGroup
	wg.Go(func() { follow(100) })
	wg.Wait()

	var sum atomic.Int64
	for range 4 {
		wg.Go(func() {
			for p := people[200]; p != nil; p = p.Boss {
				sum.Add(int64(p.ID))
			}
		})
	}
	wg.Wait()
	fmt.Println(sum.Load(), people[250].Boss == people[251])
}
