// Conway's game of life: bands of rows in parallel, a barrier after each generation.
package main

import (
	"fmt"
	"strings"
	"sync"
)

type Field struct {
	w, h  int
	cells [][]bool
}

func NewField(w, h int) *Field {
	f := &Field{w: w, h: h, cells: make([][]bool, h)}
	for i := range f.cells {
		f.cells[i] = make([]bool, w)
	}
	return f
}

func (f *Field) Alive(x, y int) bool { return f.cells[(y+f.h)%f.h][(x+f.w)%f.w] }

func (f *Field) Next(x, y int) bool {
	n := 0
	for dy := -1; dy <= 1; dy++ {
		for dx := -1; dx <= 1; dx++ {
			if (dx != 0 || dy != 0) && f.Alive(x+dx, y+dy) {
				n++
			}
		}
	}
	return n == 3 || n == 2 && f.Alive(x, y)
}

func main() {
	a, b := NewField(40, 24), NewField(40, 24)
	s := uint32(1)
	for range 240 {
		s = s*1664525 + 1013904223
		a.cells[s>>8%24][s>>16%40] = true
	}
	for range 20 {
		var wg sync.WaitGroup
		for band := 0; band < 4; band++ {
			wg.Add(1)
			go func() {
				defer wg.Done()
				for y := band * 6; y < band*6+6; y++ {
					for x := 0; x < a.w; x++ {
						b.cells[y][x] = a.Next(x, y)
					}
				}
			}()
		}
		wg.Wait()
		a, b = b, a
	}
	for _, row := range a.cells {
		var line strings.Builder
		for _, alive := range row {
			line.WriteString(map[bool]string{true: "#", false: "."}[alive])
		}
		fmt.Println(line.String())
	}
}
