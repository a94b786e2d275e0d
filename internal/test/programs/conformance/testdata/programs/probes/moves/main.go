// Moves data between home and a member, in the way that its first argument names, and checks all of it.
// The second argument is a size. All goroutines must be spread.
package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
)

var homePid = os.Getpid()

// inProcess runs f in the first process that it reaches and whose id is accepted.
func inProcess(accepts func(pid int) bool, f func()) {
	for done := false; !done; {
		var wg sync.WaitGroup
		wg.Go(func() {
			if accepts(os.Getpid()) {
				f()
				done = true
			}
		})
		wg.Wait()
	}
}

func inMember(f func()) { inProcess(func(pid int) bool { return pid != homePid }, f) }

// value has no byte that is zero, and none that it has in the pass before.
func value(i, pass int) uint64 {
	return uint64(i)*0x9e3779b97f4a7c15&0x7878787878787878 | uint64(pass)*0x0101010101010101
}

func fill(words []uint64, pass int) {
	for i := range words {
		words[i] = value(i, pass)
	}
}

func check(words []uint64, pass int) {
	for i, word := range words {
		if word != value(i, pass) {
			panic(fmt.Sprintf("word %d is %x in pass %d", i, word, pass))
		}
	}
}

// peak returns the most memory that this process has had, in KiB.
func peak() (kilobytes int) {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	fmt.Sscan(rest, &kilobytes)
	return kilobytes
}

// buffer prints by how many KiB the peaks of home and the member grow: when a new buffer is read, and
// when the two rewrite it in turns. The buffer moves four times.
func buffer(size int) {
	var member [3]int
	inMember(func() { member[0] = peak() })
	home := peak()

	words := make([]uint64, size/8)
	fill(words, 1)
	inMember(func() { check(words, 1); member[1] = peak() })
	fmt.Println(peak()-home, member[1]-member[0])

	inMember(func() { fill(words, 2) })
	check(words, 2)
	fill(words, 3)
	inMember(func() { check(words, 3); fill(words, 4) })
	check(words, 4)
	inMember(func() { member[2] = peak() })
	fmt.Println(peak()-home, member[2]-member[0])
}

// pixels has a member change three bytes of each four, while home changes the fourth.
func pixels(size int) {
	type pixel struct{ r, g, b, alpha uint8 }
	image := make([]pixel, size/4)
	colour := func(i int) pixel { return pixel{uint8(i) | 1, uint8(i>>8) | 1, 7, 0} }

	started, painted := make(chan bool), make(chan bool)
	go inMember(func() {
		started <- true
		for i := range image {
			c := colour(i)
			image[i].r, image[i].g, image[i].b = c.r, c.g, c.b
		}
		painted <- true
	})
	<-started
	for i := range image {
		image[i].alpha = 255
	}
	<-painted

	verify := func() {
		for i, got := range image {
			if c := colour(i); got != (pixel{c.r, c.g, c.b, 255}) {
				panic(fmt.Sprint("pixel ", i, " is ", got))
			}
		}
	}
	verify()
	inMember(verify)
}

// column has a member change one number in each of so many rows.
func column(rows int) {
	const width = 300
	cells := make([]uint32, rows*width)
	inMember(func() {
		for row := range rows {
			cells[row*width+7] = uint32(row + 1)
		}
	})
	for i, cell := range cells {
		if i%width == 7 && cell != uint32(i/width+1) || i%width != 7 && cell != 0 {
			panic(i)
		}
	}
}

type node struct {
	left, right *node
	number      int
}

func grow(low, high int) *node {
	if low == high {
		return nil
	}
	middle := (low + high) / 2
	return &node{grow(low, middle), grow(middle+1, high), middle}
}

func (n *node) check(low, high int) {
	if n == nil && low == high {
		return
	}
	n.left.check(low, n.number)
	n.right.check(n.number+1, high)
}

// tree has a member return so many small objects.
func tree(count int) {
	var root *node
	inMember(func() { root = grow(0, count) })
	root.check(0, count)
}

// entries has a member return a map of so many entries, and then replace each by another.
func entries(count int) {
	var m map[int]string
	verify := func(first int) {
		for key := first; key < first+count; key++ {
			if m[key] != strconv.Itoa(key) || len(m) != count {
				panic(key)
			}
		}
	}

	inMember(func() {
		made := map[int]string{}
		for key := range count {
			made[key] = strconv.Itoa(key)
		}
		m = made
	})
	verify(0)
	inMember(func() {
		for key := range count {
			delete(m, key)
			m[count+key] = strconv.Itoa(count + key)
		}
	})
	verify(count)
}

// interrupted has each of two goroutines end with one commit: size bytes of changes, which would be wrong
// if they were made twice, and then a new buffer as large. If standard input has the id of a process,
// that one checks the results too.
func interrupted(size int) {
	var results [2]struct{ sums, made []uint64 }
	for i := range results {
		results[i].sums = make([]uint64, size/8)
	}

	var wg sync.WaitGroup
	for i := range results {
		wg.Go(func() {
			r := &results[i]
			for k := range r.sums {
				r.sums[k] += value(k, 1)
			}
			made := make([]uint64, size/8)
			fill(made, 2)
			r.made = made
		})
	}
	wg.Wait()

	verify := func() {
		for _, r := range results {
			check(r.sums, 1)
			check(r.made[:size/8], 2)
		}
	}
	verify()
	var late int
	if fmt.Scan(&late); late != 0 {
		inProcess(func(pid int) bool { return pid == late }, verify)
	}
}

func main() {
	size, _ := strconv.Atoi(os.Args[2])
	ways := map[string]func(int){
		"buffer": buffer, "pixels": pixels, "column": column, "tree": tree, "entries": entries, "interrupted": interrupted,
	}
	ways[os.Args[1]](size)
	fmt.Println("right")
}
