package pause

import (
	"hash/maphash"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"time"
)

// A selection is a set of goroutines that pause.
//
// If all of them pause, they are all slow alike. Some faults need one goroutine that stands still
// while the others finish a whole run, so the other selections leave most at full speed.
type selection string

const (
	everyGoroutine selection = "all"
	testGoroutines selection = "tests" // those that run test functions
	someGoroutines selection = "some"  // one in someRarity of the functions that goroutines start with
)

// someGoroutines is drawn anew in each period.
const (
	someRarity = 8
	somePeriod = 2 * time.Second
)

var someSeed = maphash.MakeSeed()

// chooseTarget returns the selection that DISTGEAR_JITTER names, or else a random one.
func chooseTarget() selection {
	selections := []selection{everyGoroutine, testGoroutines, someGoroutines}
	if named := selection(os.Getenv("DISTGEAR_JITTER")); slices.Contains(selections, named) {
		return named
	}
	return selections[rand.N(len(selections))]
}

// includesCaller reports whether the calling goroutine belongs to the selection.
func (s selection) includesCaller() bool {
	switch s {
	case testGoroutines:
		return startFunction() == "testing.tRunner"
	case someGoroutines:
		type draw struct {
			function string
			period   int64
		}
		return maphash.Comparable(someSeed, draw{startFunction(), time.Now().UnixNano() / int64(somePeriod)})%someRarity == 0
	}
	return true
}

// startFunction returns the name of the function that the calling goroutine started with. Of a very
// deep stack it returns some other function.
func startFunction() string {
	var stack [128]uintptr
	depth := runtime.Callers(0, stack[:])
	return runtime.FuncForPC(stack[depth-2] - 1).Name() // the last is runtime.goexit
}
