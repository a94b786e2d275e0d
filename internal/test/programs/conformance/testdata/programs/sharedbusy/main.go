// An object becomes shared, and is committed again and again, while a goroutine changes its map,
// slice, string and interface without any synchronisation.
package main

import (
	"strconv"
	"time"

	"corpus/internal/steps"
)

type state struct {
	index  map[int]string
	list   []string
	last   any
	text   string
	visits int
}

func main() {
	s, done := &state{index: map[int]string{}}, make(chan bool)
	time.AfterFunc(0, func() {
		for i := range 60000 {
			s.text = strconv.Itoa(i)
			s.index[i%3000] = s.text
			delete(s.index, (i+500)%3000)
			s.list = append(s.list[:i%7:i%7], s.text)
			s.last = []any{i, s.text, s.list}[i%3]
		}
		close(done)
	})
	time.Sleep(time.Millisecond)

	for range 40 {
		steps.InTurn(func() { s.visits++ })
	}
	<-done
	steps.Watch(func() any { return []any{len(s.index), s.index[2999], s.list, s.last, s.visits} }, func() {})
}
