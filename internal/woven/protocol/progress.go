package protocol

// Progress says how far the pools of a program have come, and how busy its machines are. It ends an Activity, where
// launchers of earlier releases ignore it.
type Progress struct {
	Pools    []Pool // the most telling first
	Machines []Load // home's first
}

// The limits of a Progress.
const (
	MaxPools = 8
	MaxLoads = 512
)

// A Pool has the goroutines of one Statement, in all processes.
type Pool struct {
	Name, Place string
	Workers     bool // a task is a value from a channel, and not a goroutine

	Done, Left uint64
	Final      bool // no more than Left are to come

	// The rate is Recent tasks in Window nanoseconds.
	Recent, Window uint64
}

// A Load sums up the processes that have one Label.
type Load struct {
	Label                 string
	Processes, Processors uint64
	Millicores            uint64
}

func (p *Progress) encode(w *Writer) {
	w.Uint(uint64(len(p.Pools)))
	for _, pool := range p.Pools {
		w.Text(pool.Name)
		w.Text(pool.Place)
		w.Bool(pool.Workers)
		w.Uint(pool.Done)
		w.Uint(pool.Left)
		w.Bool(pool.Final)
		w.Uint(pool.Recent)
		w.Uint(pool.Window)
	}

	w.Uint(uint64(len(p.Machines)))
	for _, m := range p.Machines {
		w.Text(m.Label)
		w.Uint(m.Processes)
		w.Uint(m.Processors)
		w.Uint(m.Millicores)
	}
}

func (p *Progress) decode(r *Reader) {
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		p.Pools = append(p.Pools, Pool{
			Name: r.Text(), Place: r.Text(), Workers: r.Bool(),
			Done: r.Uint(), Left: r.Uint(), Final: r.Bool(), Recent: r.Uint(), Window: r.Uint(),
		})
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		p.Machines = append(p.Machines, Load{Label: r.Text(), Processes: r.Uint(), Processors: r.Uint(), Millicores: r.Uint()})
	}
}
