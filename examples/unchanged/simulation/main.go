// Simulation lets a cloud of stars collapse under its own gravity. Eight goroutines each move a
// share of the stars, and meet at a barrier twice in every step: no star moves while another
// goroutine still reads its position.
//
//	go run ./examples/unchanged/simulation
//	distgear run -n 4 ./examples/unchanged/simulation
package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
)

const (
	workers   = 8
	starsEach = 300
	steps     = 16
	tick      = 0.15 // simulated time per step
	softening = 0.05 // keeps the force between close stars finite
)

type star struct{ x, y, vx, vy float64 }

func main() {
	random := rand.New(rand.NewPCG(1, 2))
	cloud := make([]star, workers*starsEach)
	for i := range cloud {
		cloud[i] = star{x: random.NormFloat64(), y: random.NormFloat64()}
	}

	everyone := newBarrier(workers + 1)
	for share := range slices.Chunk(cloud, starsEach) {
		go simulate(share, cloud, everyone)
	}

	for step := range steps {
		r := meanRadius(cloud)
		fmt.Printf("step %2d  radius %.4f  %s\n", step, r, strings.Repeat("*", int(40*r)))
		everyone.wait() // all positions have been read
		everyone.wait() // all stars have moved
	}
}

func simulate(share, cloud []star, everyone *barrier) {
	for range steps {
		for i := range share {
			share[i].accelerate(cloud)
		}
		everyone.wait()

		for i := range share {
			share[i].move()
		}
		everyone.wait()
	}
}

func (s *star) accelerate(cloud []star) {
	var ax, ay float64
	for i := range cloud {
		dx, dy := cloud[i].x-s.x, cloud[i].y-s.y
		square := dx*dx + dy*dy + softening
		pull := 1 / (square * math.Sqrt(square))
		ax += dx * pull
		ay += dy * pull
	}

	mass := 1 / float64(len(cloud))
	s.vx += ax * mass * tick
	s.vy += ay * mass * tick
}

func (s *star) move() {
	s.x += s.vx * tick
	s.y += s.vy * tick
}

func meanRadius(cloud []star) float64 {
	sum := 0.0
	for i := range cloud {
		sum += math.Hypot(cloud[i].x, cloud[i].y)
	}
	return sum / float64(len(cloud))
}

// A barrier holds goroutines back until all parties have arrived, and can then be used again.
type barrier struct {
	parties  int
	complete *sync.Cond // its lock guards the fields below
	arrived  int
	round    int
}

func newBarrier(parties int) *barrier {
	return &barrier{parties: parties, complete: sync.NewCond(new(sync.Mutex))}
}

func (b *barrier) wait() {
	b.complete.L.Lock()
	defer b.complete.L.Unlock()

	round := b.round
	b.arrived++
	if b.arrived == b.parties {
		b.arrived = 0
		b.round++
		b.complete.Broadcast()
	}
	for b.round == round {
		b.complete.Wait()
	}
}
