// Package servers has the rules of package check for the copies of a server, and plans the settings that satisfy them.
//
//	findings, err := servers.Check(loaded, servers.Copies{Roots: []string{"main.store"}})
//
//	server, err := servers.NewServer(loaded)
//	plan := server.Plan(observedChanges)
//
// The planner is no package of its own, because it applies the rules after each of its steps and uses about 150 of their names.
//
// # Files
//
// Each of these builds on those before it:
//
//   - guesses.go, frameworks.go: all guesses from English names; the packages that keep no state
//   - serving.go, commands.go: which code is start-up, and which serves
//   - spine_types.go, state.go: what some roots share
//   - places.go: whether an expression means shared or private memory
//   - sections.go, splits.go: the accesses, with the locks under which they happen
//   - trails.go, shutdown.go: which calls lead where, and which code runs only at the end
//   - mutations.go: all that may change a variable
//   - holders.go, connections.go, choice.go: what lasts and changes, whatever the settings, and the roots that share it
//   - observed.go: the changes that running copies have reported, which override those rules
//   - checker.go, advice.go, roots.go: applying the rules, and their remedies
//   - private.go, shared.go, settings.go, secrets.go, clocks.go, once.go, ends.go, cgo.go, drivers.go: the rules about the state
//   - counters.go, statistics.go: the counters that are stored late, and whether their values decide something
//   - debts.go, changes.go, waits.go, pairs.go, registrations.go: the work that a copy leaves when it ends, and the terms for that
//   - defers.go, hangups.go, goroutines.go, hooks.go: the rules that find each kind of such work
//   - heirs.go, captures.go, entries.go, inherit.go: whether a successor can do it, and by which entries
//   - plan.go, plan_*.go: the settings that `distgear init` writes
package servers
