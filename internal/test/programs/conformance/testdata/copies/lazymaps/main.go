// Lazymaps is a server with large maps of many types, which it compares with models.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"unsafe"
)

type session struct {
	number int
	data   [1000]byte
}

type pair struct {
	name   string
	weight float64
}

var state struct {
	texts    modelled[string, *int]
	numbers  modelled[int32, string]
	pairs    modelled[pair, []int]
	pointers modelled[*int, int]
	mixed    modelled[any, any]
	synced   sync.Map

	mu       sync.RWMutex
	targets  []int
	sessions map[string]*session
	floats   map[float64]int
}

func text(i int) string {
	if i%100 == 0 {
		return strings.Repeat("long", i) + "."
	}
	return strconv.Itoa(i)
}

func target(i int) *int { return &state.targets[i] }

func anyKey(i int) any { return []any{i, text(i), pair{text(i), 1}, target(i)}[i%4] }

func same(n int) int { return n }

func parse(s string) int {
	n, _ := strconv.Atoi(s)
	return n
}

var sections = []func(*rand.Rand){
	trial[string, *int]{&state.texts, text, func(n int) *int { return &n }, func(p *int) int { return *p }}.section,
	trial[int32, string]{&state.numbers, func(i int) int32 { return int32(i) }, strconv.Itoa, parse}.section,
	trial[pair, []int]{&state.pairs, func(i int) pair { return pair{text(i / 2), float64(i % 2)} },
		func(n int) []int { return []int{n} }, func(s []int) int { return s[0] }}.section,
	trial[*int, int]{&state.pointers, target, same, same}.section,
	trial[any, any]{&state.mixed, anyKey, func(n int) any { return n }, func(v any) int { return v.(int) }}.section,
}

var commands = map[string]func(n int) any{
	"random": func(seed int) any {
		var group sync.WaitGroup
		for stream := range uint64(4) {
			group.Go(func() {
				rng := rand.New(rand.NewPCG(uint64(seed), stream))
				for range 40 {
					sections[rng.IntN(len(sections))](rng)
				}
			})
		}
		runtime.GC()
		group.Wait()
		return "ok"
	},
	"miscount": func(int) any {
		state.mu.Lock()
		defer state.mu.Unlock()

		// This is the fault of a runtime that has lost count. The first word of a map is its length.
		**(**uint64)(unsafe.Pointer(&state.sessions)) = 1
		for i := range 10_000 {
			_ = state.sessions["absent "+strconv.Itoa(i)]
		}
		return "unnoticed"
	},
	"add": func(count int) any {
		for range count {
			state.mu.Lock()
			n := len(state.sessions)
			state.sessions[strconv.Itoa(n)] = &session{number: n, data: [1000]byte{0: 1, 999: 1}}
			state.mu.Unlock()
		}
		return "ok"
	},
	"get": func(n int) any {
		state.mu.RLock()
		defer state.mu.RUnlock()
		return state.sessions[strconv.Itoa(n)].number
	},
	"sum": func(sum int) any {
		state.mu.RLock()
		defer state.mu.RUnlock()
		for _, s := range state.sessions {
			sum += s.number
		}
		return sum
	},
	"megabytes": func(int) any {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc >> 20
	},
	"store": func(count int) any {
		for i := range count {
			state.synced.Store(anyKey(i), i)
		}
		return "ok"
	},
	"drain": func(count int) any {
		for k, v := range state.synced.Range {
			if k == anyKey(v.(int)) && state.synced.CompareAndDelete(k, v) {
				count++
			}
		}
		return count
	},
	"nan": func(count int) any {
		state.mu.Lock()
		defer state.mu.Unlock()
		for range count {
			state.floats[math.NaN()]++
		}
		delete(state.floats, math.NaN())

		sum := state.floats[math.NaN()]
		for _, n := range state.floats {
			sum += n
		}
		return fmt.Sprint(sum, len(state.floats))
	},
	"json": func(int) any {
		state.numbers.mu.RLock()
		defer state.numbers.mu.RUnlock()
		var decoded map[int32]string
		encoded, _ := json.Marshal(state.numbers.entries)
		return json.Unmarshal(encoded, &decoded) == nil && len(decoded) == len(state.numbers.entries)
	},
}

func main() {
	state.targets, state.sessions, state.floats = make([]int, keys), map[string]*session{}, map[float64]int{}
	commands["add"](600)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err == nil, "%v", err)
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		check(err == nil, "%v", err)
		go serve(conn)
	}
}

func serve(conn net.Conn) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		name, number, _ := strings.Cut(lines.Text(), " ")
		fmt.Fprintln(conn, commands[name](parse(number)))
	}
}
