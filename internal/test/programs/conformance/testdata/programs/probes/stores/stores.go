// Package stores has one function for each form of store. A test reads their instructions.
package stores

type Record struct {
	Count, Sum int
	Next       *int
	Name       string
}

func Field(n *Record) { n.Count++ }

func Fields(n *Record, a, b int) { n.Count, n.Sum = a, b }

// Pointer has the collector's barrier between its own and the store.
func Pointer(n *Record, next *int) { n.Next = next }

func Mixed(n *Record, next *int, a int) { n.Count, n.Next, n.Sum = a, next, a }

func Copy(to, from *Record) { *to = *from }

func Clear(n *Record) { *n = Record{} }

func Loop(values []int32) {
	for i := range values {
		values[i] = int32(i)
	}
}

var (
	pointer *int
	counter int
)

// Endless has a store that the compiler finds dead only after it has added the barriers.
func Endless(p *int) {
	pointer = p
	if counter == 0 {
		counter = 1
	}
	for {
		counter++
	}
}
