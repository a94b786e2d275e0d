// A walk through the language: each step runs on another member, changes the
// shared world and checks what the steps before it did.
package main

import (
	"bytes"
	"container/heap"
	"container/list"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"
)

type Animal interface{ Sound() string }
type Dog struct{ Name string }
type Cat struct{ Lives int }

func (d *Dog) Sound() string { return d.Name + " barks" }
func (c Cat) Sound() string  { return fmt.Sprint("meow", c.Lives) }

type Base struct {
	ID   int
	Tags []string
}
type Derived struct {
	Base
	Extra  struct{ A, B int32 }
	Arr    [6]int
	hidden string
}
type Tree[T any] struct {
	Val         T
	Left, Right *Tree[T]
	up          *Tree[T]
}
type PQ []int

func (p PQ) Len() int           { return len(p) }
func (p PQ) Less(i, j int) bool { return p[i] < p[j] }
func (p PQ) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
func (p *PQ) Push(x any)        { *p = append(*p, x.(int)) }
func (p *PQ) Pop() any          { o := *p; x := o[len(o)-1]; *p = o[:len(o)-1]; return x }

type Doc struct {
	Title string            `json:"title"`
	Nums  []int             `json:"nums"`
	M     map[string]string `json:"m"`
	Sub   *Doc              `json:"sub"`
}
type Key struct {
	a int
	b string
}
type World struct {
	turn   int
	list   *list.List
	el     *list.Element
	pq     PQ
	doc    Doc
	s      []int
	view   []int
	p      *int
	d      Derived
	dp     *Derived
	m      map[string]map[string]int
	mk     map[Key]*Dog
	ma     map[any]any
	ms     map[string][]int
	animal Animal
	zoo    []Animal
	tree   *Tree[string]
	big    *big.Int
	when   time.Time
	fn     func(int) int
	buf    bytes.Buffer
	sb     *strings.Builder
	any    any
	err    error
	words  []string
	grid   [][]float64
	self   *World
	pp     **Dog
	ch     chan chan int
	rw     sync.RWMutex
	flags  [100]bool
	log    []string
}

var (
	world = &World{}
	mu    sync.Mutex
	cond  = sync.NewCond(&mu)
	wg    sync.WaitGroup
)

func double(x int) int { return 2 * x }
func triple(x int) int { return 3 * x }

var ErrSentinel = errors.New("sentinel")

type check struct {
	name string
	ok   bool
}

var steps = []func(w *World) []check{
	func(w *World) []check { // build things
		w.list = list.New()
		w.list.PushBack("a")
		w.el = w.list.PushBack("b")
		w.list.PushFront(1)
		w.pq = PQ{5, 2, 8}
		heap.Init(&w.pq)
		w.s = make([]int, 8, 16)
		w.view = w.s[2:5]
		w.p = &w.d.Arr[3]
		w.dp = &w.d
		w.m = map[string]map[string]int{"x": {"y": 1}}
		w.mk = map[Key]*Dog{{1, "k"}: {Name: "rex"}}
		w.ma = map[any]any{1: "one", "two": 2, Key{3, "c"}: []int{3}}
		w.ms = map[string][]int{}
		w.animal = &Dog{"fido"}
		w.zoo = []Animal{w.animal, Cat{9}, nil}
		w.tree = &Tree[string]{Val: "root"}
		w.tree.Left = &Tree[string]{Val: "l", up: w.tree}
		w.big = big.NewInt(1 << 62)
		w.when = time.Now()
		w.fn = double
		w.self = w
		d := &Dog{"pp"}
		w.pp = &d
		w.words = []string{"pear", "apple", "fig"}
		w.grid = make([][]float64, 3)
		for i := range w.grid {
			w.grid[i] = make([]float64, 3)
		}
		w.sb = &strings.Builder{}
		w.sb.WriteString("hello")
		w.buf.WriteString("buffer")
		w.any = map[string]any{"k": []any{1, 2.5, "s", nil, true}}
		w.err = fmt.Errorf("wrap: %w", ErrSentinel)
		w.d.hidden = "h"
		w.d.Tags = append(w.d.Tags, "t1")
		return nil
	},
	func(w *World) []check { // look, and change
		checks := []check{
			{"list", w.list.Len() == 3 && w.list.Front().Value == 1 && w.list.Back() == w.el},
			{"heap", w.pq[0] == 2}, {"view", len(w.view) == 3 && &w.view[0] == &w.s[2] && cap(w.view) == 14},
			{"interior", w.p == &w.d.Arr[3]}, {"dp", w.dp == &w.d}, {"self", w.self == w},
			{"mm", w.m["x"]["y"] == 1}, {"mk", w.mk[Key{1, "k"}].Name == "rex"},
			{"any map", w.ma[1] == "one" && w.ma["two"] == 2 && w.ma[Key{3, "c"}].([]int)[0] == 3},
			{"iface", w.animal.Sound() == "fido barks" && w.zoo[0] == w.animal && w.zoo[1].(Cat).Lives == 9 && w.zoo[2] == nil},
			{"tree", w.tree.Left.up == w.tree}, {"big", w.big.String() == "4611686018427387904"},
			{"time", time.Since(w.when) < time.Minute && time.Since(w.when) > 0}, {"fn", w.fn(4) == 8},
			{"pp", (*w.pp).Name == "pp"}, {"words", w.words[1] == "apple"}, {"sb", w.sb.String() == "hello"},
			{"buf", w.buf.String() == "buffer"}, {"any", w.any.(map[string]any)["k"].([]any)[2] == "s"},
			{"err", errors.Is(w.err, ErrSentinel)}, {"hidden", w.d.hidden == "h" && w.d.Tags[0] == "t1"},
		}
		w.list.Remove(w.el)
		w.list.PushBack("c")
		heap.Push(&w.pq, 1)
		for i := range w.view {
			w.view[i] = 10 + i
		}
		w.view = append(w.view, 99)
		*w.p = 42
		w.dp.Extra.B = 7
		w.d.ID = 5
		w.m["x"]["z"] = 2
		w.m["new"] = map[string]int{"n": 1}
		delete(w.m["x"], "y")
		w.mk[Key{1, "k"}].Name = "max"
		w.ms["a"] = append(w.ms["a"], 1, 2)
		w.zoo[2] = Cat{7}
		w.zoo = append(w.zoo, &Dog{"new"})
		w.tree.Right = &Tree[string]{Val: "r", up: w.tree}
		w.tree.Left, w.tree.Right = w.tree.Right, w.tree.Left
		w.fn = triple
		(*w.pp).Name = "qq"
		*w.pp = &Dog{"rr"}
		sort.Strings(w.words)
		w.grid[1][2] = 3.5
		w.grid[2] = append(w.grid[2], 1)
		w.sb.WriteString(" world")
		w.buf.WriteByte('!')
		w.err = ErrSentinel
		if err := json.Unmarshal([]byte(`{"title":"t","nums":[1,2,3],"m":{"a":"b"},"sub":{"title":"u"}}`), &w.doc); err != nil {
			panic(err)
		}
		w.flags[50] = true
		return checks
	},
	func(w *World) []check {
		checks := []check{
			{"list2", w.list.Len() == 3 && w.list.Back().Value == "c"}, {"heap2", w.pq[0] == 1 && len(w.pq) == 4},
			{"view2", slices.Equal(w.s, []int{0, 0, 10, 11, 12, 99, 0, 0}) && len(w.view) == 4},
			{"interior2", w.d.Arr[3] == 42 && w.d.Extra.B == 7 && w.dp.ID == 5},
			{"mm2", len(w.m["x"]) == 1 && w.m["x"]["z"] == 2 && w.m["new"]["n"] == 1},
			{"mk2", w.mk[Key{1, "k"}].Name == "max"}, {"ms", slices.Equal(w.ms["a"], []int{1, 2})},
			{"zoo2", len(w.zoo) == 4 && w.zoo[2].Sound() == "meow7" && w.zoo[3].Sound() == "new barks"},
			{"tree2", w.tree.Left.Val == "r" && w.tree.Right.Val == "l"}, {"fn2", w.fn(4) == 12},
			{"pp2", (*w.pp).Name == "rr"}, {"words2", slices.Equal(w.words, []string{"apple", "fig", "pear"})},
			{"grid", w.grid[1][2] == 3.5 && len(w.grid[2]) == 4}, {"sb2", w.sb.String() == "hello world"},
			{"buf2", w.buf.String() == "buffer!"}, {"err2", w.err == ErrSentinel},
			{"json", w.doc.Title == "t" && slices.Equal(w.doc.Nums, []int{1, 2, 3}) && w.doc.M["a"] == "b" && w.doc.Sub.Title == "u"},
			{"flags", w.flags[50] && !w.flags[51]},
		}
		copy(w.s, []int{7, 7, 7})
		sort.Slice(w.words, func(i, j int) bool { return w.words[i] > w.words[j] })
		slices.Sort(w.pq)
		w.big.Add(w.big, big.NewInt(5))
		w.d = Derived{Base: Base{ID: 77}}
		w.dp.Arr[0] = 1
		clear(w.m)
		w.ma[1] = w.tree
		for i := range 20 {
			w.log = append(w.log, fmt.Sprint("line", i))
		}
		w.any = w.doc.Sub
		w.err = &fs.PathError{Op: "open", Path: "x", Err: fs.ErrNotExist}
		w.flags = [100]bool{99: true}
		for k := range w.ms {
			delete(w.ms, k)
		}
		x := w.grid[0]
		x[0], x[1], x[2] = 1, 2, 3
		return checks
	},
	func(w *World) []check {
		checks := []check{
			{"copy", w.s[0] == 7 && w.s[2] == 7 && w.s[3] == 11}, {"sortslice", w.words[0] == "pear" && w.words[2] == "apple"},
			{"slices.Sort", slices.IsSorted(w.pq)}, {"big2", w.big.String() == "4611686018427387909"},
			{"whole", w.d.ID == 77 && w.d.Arr[0] == 1 && w.d.hidden == "" && *w.p == 0 && w.p == &w.d.Arr[3]},
			{"clearmap", len(w.m) == 0}, {"mapptr", w.ma[1] == w.tree}, {"log", len(w.log) == 20 && w.log[19] == "line19"},
			{"anyptr", w.any == any(w.doc.Sub)}, {"patherr", errors.Is(w.err, fs.ErrNotExist)},
			{"flags2", w.flags[99] && !w.flags[50]}, {"ms2", len(w.ms) == 0}, {"grid2", w.grid[0][2] == 3},
		}
		clear(w.view)
		return checks
	},
	func(w *World) []check {
		return []check{{"clear(slice)", w.s[2] == 0 && w.s[5] == 0 && w.s[0] == 7}}
	},
}

func step(k int) {
	defer wg.Done()
	mu.Lock()
	defer mu.Unlock()
	for world.turn != k {
		cond.Wait()
	}
	func() {
		defer func() {
			if e := recover(); e != nil {
				fmt.Println("step", k, "panic:", e)
			}
		}()
		bad := 0
		cs := steps[k](world)
		for _, c := range cs {
			if !c.ok {
				fmt.Printf("step %d: %s is wrong\n", k, c.name)
				bad++
			}
		}
		fmt.Printf("step %d: %d checks, %d wrong\n", k, len(cs), bad)
	}()
	world.turn++
	cond.Broadcast()
}

type req struct {
	n     int
	reply chan int
}

var reqs = make(chan req)

func server() {
	for r := range reqs {
		r.reply <- r.n * r.n
	}
}

func main() {
	for k := range steps {
		wg.Add(1)
		go step(k)
	}
	wg.Wait()
	go server()
	go server()
	ok := 0
	for i := range 10 {
		r := req{i, make(chan int)}
		reqs <- r
		if <-r.reply == i*i {
			ok++
		}
	}
	close(reqs)
	fmt.Println("turns", world.turn, "replies", ok)
}
