// Package check reports, without running a program, how it will behave on several processes: where
// its goroutines may run, what is refused, what differs between processes, and what is right only
// by luck of scheduling.
//
//	findings, err := check.Run(ctx, check.Options{Go: tools.Plain, Packages: []string{"./..."}})
//
// # What is promised
//
// Findings are about the named packages, and about what they import from the main modules. Of other
// modules it reports plugins, and the go statements that those packages can reach. Test files
// are not read, and nothing is compiled.
//
// The package judges by types and assignments, the running program by values. It never says that
// a goroutine will travel: that depends on what interfaces hold, and on the gain that the running
// program measures. The rules about scheduling are silent when in doubt, so a program without
// findings may still have races.
//
// With Options.Copies it reports instead what the copies of a server share, and what a server that
// is right alone gets wrong as copies. It then follows calls into all modules. LoadServer and Choose plan
// such a server's settings, from the same analysis.
//
// RunAll also takes programs that use the library, and runs package determinism on them.
//
// # Parts
//
// The command imports only this package. Each of its parts imports only those before it, and the last three are independent:
//
//   - source reads and indexes a program, and knows its calls
//   - finding defines the findings
//   - handlers runs package determinism
//   - programs has the rules for a program with a home
//   - servers has the rules for copies, and the planner of `distgear init`
package check

import (
	"context"
	"os/exec"

	"github.com/distgear/distgear/internal/program/check/programs"
	"github.com/distgear/distgear/internal/program/check/servers"
	"github.com/distgear/distgear/internal/program/check/source"
)

// Options says what to check.
type Options struct {
	Go         func(ctx context.Context, args ...string) *exec.Cmd // makes a go command; required
	Dir        string                                              // where it runs; empty means as Go has set it
	BuildFlags []string                                            // Go's own, each as -name or -name=value
	Packages   []string                                            // patterns or files; none means "."

	Home, Spread []string // entries as in protocol.EnvHome and protocol.EnvSpread
	Repeat       []string // entries as in protocol.EnvRepeat
	Commands     []string // entries as in protocol.EnvCommands
	CAnywhere    []string // entries as in protocol.EnvCAnywhere

	SurvivalOff   string // unless empty, why members would take no checkpoints
	SurviveAlways bool   // members would take them at any price

	Copies *Copies // nil means that the program has a home
	Cache  string  // a folder that keeps the findings about copies for the next call; empty means none
}

func (o Options) query() source.Query {
	return source.Query{Go: o.Go, Dir: o.Dir, BuildFlags: o.BuildFlags, Packages: o.Packages}
}

// Run checks packages and returns the findings in the order of their places, after those of the
// kinds Shared and Own. An error means that nothing was checked; for a program that does not
// compile it lists the faults with their lines.
func Run(ctx context.Context, o Options) ([]Finding, error) {
	listed, err := source.List(ctx, o.query())
	if err != nil {
		return nil, err
	}
	return checkListed(ctx, o, listed)
}

func checkListed(ctx context.Context, o Options, listed []*source.Package) ([]Finding, error) {
	cached := newCacheEntry(o, listed)
	if findings, ok := cached.read(); ok {
		return findings, nil
	}

	loaded, err := source.Load(ctx, o.query(), listed)
	if err != nil {
		return nil, err
	}
	if o.Copies != nil {
		findings, err := servers.Check(loaded, *o.Copies)
		if err == nil {
			cached.write(findings)
		}
		return findings, err
	}

	return programs.Check(loaded, programs.Settings{
		Home: o.Home, Spread: o.Spread, Repeat: o.Repeat, Commands: o.Commands, CAnywhere: o.CAnywhere,
		SurvivalOff: o.SurvivalOff, SurviveAlways: o.SurviveAlways,
	}), nil
}

// LoadServer reads the one server among some packages. It ignores the settings in o.
func LoadServer(ctx context.Context, o Options) (*Server, error) {
	listed, err := source.List(ctx, o.query())
	if err != nil {
		return nil, err
	}
	loaded, err := source.Load(ctx, o.query(), listed)
	if err != nil {
		return nil, err
	}

	return servers.NewServer(loaded)
}

// Choose plans the settings for the one server among some packages, from its source alone.
func Choose(ctx context.Context, o Options) (*Plan, error) {
	s, err := LoadServer(ctx, o)
	if err != nil {
		return nil, err
	}
	return s.Plan(nil), nil
}
