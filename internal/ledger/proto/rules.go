package proto

// Rules says how the ledger applies entries. It is the only thing that the state machines derive from a Level.
//
// A cluster that admits sessions has at least MinLevel, so all rules but Strict hold in it. They are false only
// while a hub replays the log of an earlier release, which only that release's rules apply correctly.
type Rules struct {
	Sweeps     bool // LevelHistory: a tick does a slice of what is due, and numbers stay unique after a restore
	Heaps      bool // LevelHeap
	Copies     bool // LevelCopies
	KeepsAll   bool // LevelRetention: executors keep each ended task for its whole time
	Deploys    bool // LevelDeploys
	Workflows  bool // LevelWorkflows
	StateTools bool // LevelStateTools
	Checks     bool // LevelChecks
	Strict     bool // LevelStrict
}

// Rules returns the rules of a level.
func (l Level) Rules() Rules {
	return Rules{
		Sweeps:     l >= LevelHistory,
		Heaps:      l >= LevelHeap,
		Copies:     l >= LevelCopies,
		KeepsAll:   l >= LevelRetention,
		Deploys:    l >= LevelDeploys,
		Workflows:  l >= LevelWorkflows,
		StateTools: l >= LevelStateTools,
		Checks:     l >= LevelChecks,
		Strict:     l >= LevelStrict,
	}
}
