package main

import (
	"encoding/json"
	"reflect"
	"strconv"
)

type matrix [][]float64

func newMatrix(n int, element func(i, j int) int) matrix {
	m := make(matrix, n)
	for i := range m {
		m[i] = make([]float64, n)
		for j := range n {
			m[i][j] = float64(element(i, j))
		}
	}
	return m
}

// multiply times one form of the product, with matrices whose product has a closed form.
func multiply(run runner, n int, product func(a, b, c matrix)) figures {
	a := newMatrix(n, func(i, j int) int { return i + j })
	b := newMatrix(n, func(i, j int) int { return i - j })
	c := newMatrix(n, func(int, int) int { return 0 })
	f := run(func() { product(a, b, c) })

	sum, squares := n*(n-1)/2, n*(n-1)*(2*n-1)/6
	for i := range n {
		for j := range n {
			expect("an element", c[i][j], float64(squares+(i-j)*sum-n*i*j))
		}
	}
	return f
}

func sumInLocal(a, b, c matrix) {
	for i := range a {
		for j := range a {
			sum := 0.0
			for k := range a {
				sum += a[i][k] * b[k][j]
			}
			c[i][j] = sum
		}
	}
}

func sumInPlace(a, b, c matrix) {
	for i := range a {
		for j := range a {
			for k := range a {
				c[i][j] += a[i][k] * b[k][j]
			}
		}
	}
}

// sumByRows has the fewest cache misses for the cost of a store to hide behind.
func sumByRows(a, b, c matrix) {
	for i := range a {
		for k := range a {
			for j := range a {
				c[i][j] += a[i][k] * b[k][j]
			}
		}
	}
}

// The constants of Knuth's linear congruential generator.
const multiplier, increment uint64 = 6364136223846793005, 1442695040888963407

// generate advances the generator step by step. It is not inlined, so that tasks run the very code
// that was calibrated.
//
//go:noinline
func generate(x uint64, steps int) uint64 {
	for range steps {
		x = x*multiplier + increment
	}
	return x
}

// jump returns the result of generate in logarithmic time.
func jump(x uint64, steps int) uint64 {
	for a, c := multiplier, increment; steps > 0; steps /= 2 {
		if steps%2 == 1 {
			x = x*a + c
		}
		a, c = a*a, a*c+c
	}
	return x
}

func locals(run runner, steps int) figures {
	var x uint64
	f := run(func() { x = generate(1, steps) })
	expect("the number", x, jump(1, steps))
	return f
}

type record struct {
	ID    int
	Name  string
	Price float64
	Tags  []string
	Stock map[string]int
}

// recode encodes and decodes a list of records again and again.
func recode(run runner, rounds int) figures {
	var records, decoded []record
	for i := range 100 {
		records = append(records, record{i, "article " + strconv.Itoa(i), float64(i) / 4, []string{"new", "small"}, map[string]int{"north": i}})
	}

	f := run(func() {
		for range rounds {
			text, err := json.Marshal(records)
			expect("the error of Marshal", err, nil)
			decoded = nil
			expect("the error of Unmarshal", json.Unmarshal(text, &decoded), nil)
		}
	})

	expect("the equality of the records", reflect.DeepEqual(decoded, records), true)
	return f
}
