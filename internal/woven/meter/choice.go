package meter

import "github.com/distgear/distgear/internal/woven/protocol"

// A Reading is a pool that may be worth showing.
type Reading struct {
	protocol.Pool

	Goroutines uint64 // started so far
	IsInner    bool   // the goroutines of another pool start them, as a library does for each task
}

type rank int

// The ranks of readings, from the most telling on.
const (
	advancing rank = iota
	standIn        // an inner pool, or one goroutine that collects results. It is shown only if no pool advances
	pending        // nothing is done yet
	over
	hidden
)

func (r *Reading) rank() rank {
	switch isMinor := r.IsInner || r.Goroutines < 2; {
	case isMinor && r.Recent > 1:
		return standIn
	case isMinor:
		return hidden
	case r.Recent > 0:
		return advancing
	case r.Left > 0:
		return pending
	}
	return over
}

// Choose returns the pools to show, the most telling first. Equals keep their order, so that lines stay in place.
func Choose(readings []Reading) (pools []protocol.Pool) {
	for wanted := range hidden {
		if wanted == standIn && len(pools) > 0 {
			continue
		}
		for i := range readings {
			if readings[i].rank() == wanted && len(pools) < protocol.MaxPools {
				pools = append(pools, readings[i].Pool)
			}
		}
	}
	return pools
}
