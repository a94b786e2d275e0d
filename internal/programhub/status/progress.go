package status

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
