// Goroutines keep all kinds of private state across their synchronisations.
package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

var meetings atomic.Int64

func meet() { meetings.Add(1) }

type node struct {
	value int
	next  *node
}

func (n *node) Value() int { return n.value }

//go:noinline
func opaque(x any) any { return x }

func deepFrames() any {
	var descend func(depth int, above *node) int
	descend = func(depth int, above *node) (sum int) {
		here := node{depth, above}
		defer func() { sum += here.value }()
		if depth%100 == 0 {
			meet()
		}
		if depth == 0 {
			return above.next.value
		}
		return descend(depth-1, &here)
	}
	return descend(1000, nil)
}

func deferredCalls() (result any) {
	var order []int
	defer func() { result = fmt.Sprint(order, recover()) }()
	for i := range 5 {
		defer func() { order = append(order, i) }()
		meet()
	}
	panic("late")
}

func mapsOnTheStack() any {
	small, grown := map[string]int{}, map[int]*node{}
	for i := range 2000 {
		small[string(rune('a'+i%3))]++
		if grown[i] = (&node{value: i}); i%100 == 0 {
			meet()
		}
	}

	sum := 0
	for key, n := range grown {
		if sum += n.value; key%100 == 0 {
			meet()
		}
	}
	return fmt.Sprint(small["b"], sum)
}

func keysWithAddresses() any {
	nodes, byPointer, byAny := make([]node, 50), map[*node]int{}, map[any]int{}
	for i := range 150 {
		byPointer[&nodes[i%50]]++
		byAny[&nodes[i%5]]++
		meet()
	}

	visits := 0
	for n := range byPointer {
		meet()
		visits += byPointer[n]
	}
	return fmt.Sprint(len(byPointer), len(byAny), visits)
}

func addressesAsText() any {
	n, seen := opaque(new(node)), map[string]bool{}
	for range 5 {
		seen[fmt.Sprintf("%p", n)] = true
		meet()
	}
	return len(seen)
}

func cachedZones() any {
	seen := map[time.Time]bool{}
	for range 20 {
		parsed, _ := time.Parse(time.RFC3339, "2020-01-02T03:04:05+02:00")
		seen[parsed] = true
		meet()
	}
	return len(seen)
}

func weakPointers() any {
	n := new(node)
	faint := weak.Make(n)
	for range 5 {
		meet()
	}
	return faint.Value() == n
}

func madeTypes() any {
	type valuer interface{ Value() int }
	n := &node{value: 7}
	asserted := opaque(n).(valuer)
	derived := reflect.New(reflect.ArrayOf(13, reflect.TypeOf(n))).Interface()
	err := fmt.Errorf("wrapped: %w", io.EOF)
	for range 8 {
		meet()
	}
	return fmt.Sprintf("%d %t %T %t", asserted.Value(), asserted == opaque(n).(valuer), derived, errors.Is(err, io.EOF))
}

func channelsAndTimers() any {
	ring, tokens, last := make(chan *node, 3), make(chan struct{}, 20), new(node)
	ticker, stopped, far := time.NewTicker(time.Millisecond), time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	defer ticker.Stop()
	stopped.Stop()

	ring <- last
	ring <- new(node)
	for range 11 {
		n := <-ring
		n.value++
		meet()
		ring <- n
		tokens <- struct{}{}
		<-ticker.C
	}
	close(ring)
	meet()

	var values []int
	for n := range ring {
		values = append(values, n.value)
	}
	return fmt.Sprint(values, last.value, len(tokens), stopped.Stop(), far.Stop())
}

// A meetingWriter synchronises beneath the frames of the standard library.
type meetingWriter struct{ io.Writer }

func (w meetingWriter) Write(p []byte) (int, error) {
	meet()
	return w.Writer.Write(p)
}

func libraryState() any {
	var packed bytes.Buffer
	var text strings.Builder
	packer, digest := gzip.NewWriter(meetingWriter{&packed}), sha256.New()
	encoder := json.NewEncoder(meetingWriter{io.MultiWriter(packer, digest, &text)})
	random, product := rand.New(rand.NewSource(1)), big.NewInt(1)

	for i := range slices.Values(random.Perm(6)) {
		product.Mul(product, big.NewInt(random.Int63()))
		encoder.Encode(map[string]any{"i": i, "product": product})
	}
	packer.Close()

	unpacker, _ := gzip.NewReader(&packed)
	meet()
	unpacked, err := io.ReadAll(unpacker)
	return fmt.Sprintf("%x %t %v", digest.Sum(nil)[:8], string(unpacked) == text.String(), err)
}

func main() {
	cases := []func() any{weakPointers, cachedZones, deepFrames, deferredCalls, mapsOnTheStack, keysWithAddresses, addressesAsText, madeTypes, channelsAndTimers, libraryState}
	for _, each := range cases {
		results := make([]any, 4)
		var group sync.WaitGroup
		for i := range results {
			group.Go(func() { results[i] = each() })
		}
		group.Wait()
		fmt.Println(slices.Compact(results))
	}
}
