// Package variables that the linker lays out, and the nameless data that they point to.
package main

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"

	"corpus/internal/steps"
)

type settings struct {
	level int
	tags  []string
}

var (
	primes      = []int{2, 3, 5}
	text        = []byte("static")
	current     = &settings{1, []string{"a"}}
	boxed   any = &settings{level: 2}
	table   [100000]int32
	cell    = &table[99999]
	convert = strings.ToUpper
)

func main() {
	steps.Watch(func() any { return fmt.Sprint(primes, convert(string(text)), current, boxed, table[99999]) },
		func() { primes[1] = 7 },
		func() { text[0] = 'X' },
		func() { current.tags[0] = strconv.Itoa(1234) },
		func() { boxed.(*settings).tags = current.tags },
		func() { *cell = 9 },
		func() { convert = strings.ToLower },
		func() { current = nil },
		runtime.GC,
	)
}
