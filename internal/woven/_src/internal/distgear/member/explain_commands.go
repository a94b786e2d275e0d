package member

// This file has the tables of -explain for what is no go statement of the program: commands and parallel tests.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// A CommandReport describes a child process that has ended.
type CommandReport struct {
	Name     string
	IsListed bool
	IsAway   bool   // it has run on another machine than home's
	Work     int64  // its CPU time with that of its descendants, in nanoseconds
	Obstacle string // what has kept it at home although another machine had room, or ""
}

// A commandTally sums up the reports of one name.
type commandTally struct {
	name       string
	isListed   bool
	here, away struct{ commands, work int64 }
	obstacle   string // the first
}

// ReportCommand adds a command to home's tables. The caller does not hold the lock.
func ReportCommand(c CommandReport) {
	if c.IsAway {
		Exclusively(func() { children.haveTravelled = true })
	}
	if !settings.explain {
		return
	}

	w := protocol.Writer{noticeCommandEnded}
	w.Text(c.Name)
	w.Bool(c.IsListed)
	w.Bool(c.IsAway)
	w.Uint(uint64(c.Work))
	w.Text(c.Obstacle)

	lock()
	defer unlock()
	if atHome {
		children.noteReport(&protocol.Reader{Rest: w[1:]})
	} else {
		sendNotice(protocol.Home, w)
	}
}

func (b *commandBook) noteReport(r *protocol.Reader) {
	t := b.tallyOf(r.Text(), r.Bool())
	side := &t.here
	if isAway := r.Bool(); isAway {
		side = &t.away
	}
	side.commands++
	side.work += int64(r.Uint())
	if obstacle := r.Text(); t.obstacle == "" {
		t.obstacle = obstacle
	}
}

func (b *commandBook) tallyOf(name string, isListed bool) *commandTally {
	// A program may run each of thousands of executables once.
	if len(b.tallies) >= mostExplained && b.findTally(name, isListed) == nil {
		name = "with another name"
	}
	if b.findTally(name, isListed) == nil {
		b.tallies = append(b.tallies, &commandTally{name: name, isListed: isListed})
	}
	return b.findTally(name, isListed)
}

func (b *commandBook) findTally(name string, isListed bool) *commandTally {
	for _, t := range b.tallies {
		if t.name == name && t.isListed == isListed {
			return t
		}
	}
	return nil
}

func (t *commandTally) table() string {
	work := duration(t.here.work) + " at home"
	if t.away.commands > 0 {
		work += ", " + duration(t.away.work) + " in members"
	}
	text := "distgear: command " + t.name + "\n" +
		"distgear:   ran      " + lite.Decimal(int(t.here.commands)) + " at home, " + lite.Decimal(int(t.away.commands)) + " in members\n" +
		"distgear:   work     " + work + "\n"

	switch {
	case t.here.commands == 0, !t.isListed && t.away.commands > 0:
	case !t.isListed:
		text += "distgear:   limit    the setting commands does not list it, so it runs on home's machine\n" +
			"distgear:   change   if all machines mount its files, list it in commands, and their directory in common\n"
	case t.obstacle != "":
		text += "distgear:   limit    " + t.obstacle + "\n"
	case !children.machines.HasOthers():
		text += "distgear:   limit    all processes were started together, so it has no other machine\n"
	case t.away.commands == 0:
		text += "distgear:   limit    no other machine was less busy than home's when it started\n" +
			"distgear:   change   run one for each of runtime.GOMAXPROCS(0) concurrently\n"
	}
	return text
}

// parallelTests counts the calls of testing.T.Parallel.
var parallelTests int

// NoteParallelTest precedes such a call. The caller does not hold the lock.
func NoteParallelTest() {
	if settings.explain && runtime.DGProcess == protocol.Home {
		Exclusively(func() { parallelTests++ })
	}
}

// otherTables follow the tables of the go statements.
func otherTables() (text string) {
	for _, t := range children.tallies {
		text += t.table()
	}

	if parallelTests > 0 {
		text += "distgear: tests with t.Parallel\n" +
			"distgear:   ran      " + lite.Decimal(parallelTests) + " at home, 0 in members\n" +
			"distgear:   limit    package testing starts them, and keeps its flags, its output and its running tests at home\n" +
			"distgear:   change   let a test compute in goroutines that it starts itself, which may migrate\n"
	}
	return text
}
