package status

import (
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// The units of a Pool.
const (
	Tasks      = "tasks"      // values that workers receive from a channel
	Goroutines = "goroutines" // each goroutine is one task
)

// Pool is the progress of the goroutines of one go statement, in all processes.
type Pool struct {
	Name  string  `json:"name"`
	Place string  `json:"place"`
	Unit  string  `json:"unit"`
	Done  uint64  `json:"done"`
	Rate  float64 `json:"per_second"` // of late
	Left  uint64  `json:"left"`       // waiting or under way
	Final bool    `json:"final"`      // false: more than Left may come
}

// Machine is the load of the processes of a run that have one name and host.
type Machine struct {
	Name       string  `json:"name"`
	Processes  int     `json:"processes"`  // zero: all have left or were lost
	Processors int     `json:"processors"` // that they may use; zero until they have reported
	CPU        float64 `json:"cpu"`        // cores in use
}

// DescribeProgress converts what home has reported. The texts of the results are printable.
func DescribeProgress(reported protocol.Progress) (pools []Pool, machines []Machine) {
	for _, p := range reported.Pools {
		pool := Pool{Name: p.Name, Place: p.Place, Unit: Goroutines, Done: p.Done, Left: p.Left, Final: p.Final}
		if p.Workers {
			pool.Unit = Tasks
		}
		if p.Window > 0 {
			pool.Rate = float64(p.Recent) / time.Duration(p.Window).Seconds()
		}
		pools = append(pools, pool)
	}

	for _, m := range reported.Machines {
		machines = append(machines, Machine{
			Name: printable(m.Label, maxName), Processes: int(m.Processes), Processors: int(m.Processors), CPU: float64(m.Millicores) / 1000,
		})
	}
	return trimPools(pools), machines
}

// trimPools returns a copy within the limits of a Report.
func trimPools(pools []Pool) []Pool {
	pools = firstOf(pools, protocol.MaxPools)
	for i := range pools {
		p := &pools[i]
		p.Name, p.Place, p.Rate = printable(p.Name, maxName), printable(p.Place, maxName), max(p.Rate, 0)
		if p.Unit != Goroutines {
			p.Unit = Tasks
		}
	}
	return pools
}
