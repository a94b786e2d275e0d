// Writes are not lost when twins are dropped, which with a GOGC of 1 every commit does: writes that
// wait for long, that begin before their object is shared, that cross cards, or that put a new
// string at the address of the old one.
package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"corpus/internal/steps"
)

// The margins keep other writes from the cards of the text.
type target struct {
	_    [2000]byte
	text [1000]byte
	_    [2000]byte
}

func commitOften() {
	for range 3 {
		steps.Together(4, func(int) { debug.SetGCPercent(1) })
	}
}

func show(view func() any) { steps.Watch(view, func() {}) }

// slowWrite has main wait in write until finish. The function of a timer runs in main's process.
func slowWrite(sharedBefore bool, write func(*target), finish func()) {
	t := new(target)
	share := func() { steps.Together(4, func(int) { runtime.KeepAlive(t) }) }
	if sharedBefore {
		share()
		commitOften()
	}

	time.AfterFunc(5*time.Millisecond, func() {
		share()
		commitOften()
		finish()
	})
	write(t)
	show(func() any { return fmt.Sprint(t.text[0], t.text[999]) })
}

func slowWrites(sharedBefore bool) {
	text := [1000]byte{0: 1, 999: 2}
	var pipe [2]int
	syscall.Pipe(pipe[:])
	slowWrite(sharedBefore, func(t *target) { syscall.Read(pipe[0], t.text[:]) }, func() { syscall.Write(pipe[1], text[:]) })

	texts := make(chan [1000]byte)
	slowWrite(sharedBefore, func(t *target) { t.text = <-texts }, func() { texts <- text })
}

// A record has 24 bytes, so that each of its words comes to lie at the edge of a card.
type record struct {
	name   string
	number int
}

func crossCards() {
	records := make([]record, 65*64)
	sum := func() any {
		total := 0
		for _, r := range records {
			total += strings.Count(r.name, "x") + r.number
		}
		return total
	}
	sparsely := func(change func(*record)) func() {
		return func() {
			for i := 0; i < len(records); i += 65 {
				change(&records[i])
			}
		}
	}
	steps.Watch(sum, func() {},
		sparsely(func(r *record) { *r = record{strings.Repeat("x", 3), 1000} }),
		sparsely(func(r *record) { r.name = r.name[:2] }))
}

func reuseAddresses() {
	names := make([]string, 50)
	for _, letter := range []string{"a", "b", "c"} {
		clear(names)
		for cycles := collections(); collections() < cycles+2; { // runtime.GC would cause a commit
			litter = make([]byte, 64<<10)
			litter = nil
		}
		for i := range names {
			names[i] = strings.Repeat(letter, 700)
		}
		show(func() any { return strings.Count(strings.Join(names, ""), letter) })
	}
}

var litter []byte

func collections() uint32 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.NumGC
}

func main() {
	commitOften()
	slowWrites(false)
	slowWrites(true)
	crossCards()
	reuseAddresses()
}
