// Package copies is what the upper half of a woven program's runtime needs only in a copy of a server. Copies run beside
// each other, perhaps in different builds, and share the state that their roots lead to.
//
// Package member runs the process: the link, steps, commits, tokens and collections. It knows this package by three
// interfaces, and member/boundary.go lists what this package may ask of it.
//
//   - server is the member.Server: when the copy joins, what it does with the hub's messages, and what it reports.
//   - storedForm is the member.Form: the bytes that every build can read.
//   - answerGate is the member.Guard: no client sees what may yet be lost.
//
// The lock of package member guards all variables. The functions that the standard library calls and the methods of
// copyHalf take it themselves. The others are called with it held, and keep it unless their comments say that they may
// release it. The rules for code below sync hold here too: see docs/internals/runtime.md.
//
// # Files
//
// The life of a copy:
//
//   - lifecycle.go, early_clients.go: its start and end, and when it joins; clients that come before that
//   - first_accept.go, late_start.go: waiting for the start-up before the join; reporting what it changes afterwards
//   - losses.go: reporting what its death or its end would lose
//   - shutdown.go: draining before the program gets its signal
//   - join.go, spine.go, own_fields.go: how it joins; the objects that it makes at its start; the fields that stay its own
//   - standby.go: with one active copy, how it stands by and takes over
//   - answers.go, sections.go: holding back answers; which operations split a critical section
//   - guards.go, clock_guards.go: changes that are right only in one process; clocks that disagree
//   - abandoned_channels.go, long_locks.go: explaining a wait at the channel of a dead copy; naming who holds a lock long
//   - replaced_settings.go, digests.go: naming the settings that the state replaces; comparing them
//   - generators.go: reporting random numbers that repeat those of another copy
//   - statistics.go: finding the counters that are committed late
//   - cgo.go: what belongs to each copy's own C
//   - settings.go, hidden.go: the fields that follow the deployment; keeping their values from the state
//   - own_values.go, watched_values.go: naming what each copy has made for itself; noticing that such a value changes
//   - late_fields.go, closed_forms.go: own fields in values that are made after the join; stored connections and contexts
//   - request_contexts.go: what an heir finds in place of the context of a request
//   - private_memory.go: what package witness needs to know of the copy
//   - startup_values.go: values that differ at each start, and are no settings
//
// What a copy still owes when it ends:
//
//   - duties.go, duty_tables.go: recording closures, and carrying them out once; their stored form
//   - duty_timers.go, duty_seeds.go: timers; the duties of the start-up
//   - duty_goroutines.go, duty_sleeps.go: goroutines; the deadline of one that sleeps and then acts
//   - later_turns.go, heir.go, heir_jobs.go: choosing an heir; reading what it inherits; running that
//   - heir_parking.go: the duties that no heir can run
//
// Agreeing with other builds:
//
//   - catalogue.go, upgrades.go, name_clashes.go: adding types and facts; admitting a build; names that are used twice
//   - gaps.go, empty_maps.go: the fields that stored values lack; making such maps empty
//   - type_names.go, symbols.go: the stored names of types; those of code and variables
//   - constants.go, modules.go: what values mean, and whose state it is
//   - widenings.go, wide_numbers.go, wide_objects.go, wide_maps.go: numbers that are wider than the stored ones
//   - secrets.go: the notes about what no view shows
//   - unknown.go: what only another build understands
//
// The stored form:
//
//   - stored_form.go, updates.go: what package member calls; the records of an update
//   - layouts.go, forms.go: what is kept about each type and object; the places of fields
//   - stored_encode.go, stored_pointers.go, stored_decode.go: writing memory; writing pointers; applying both
//   - maps.go, map_keys.go: the entries of maps; telling equal keys
//   - constant_values.go, generic_interfaces.go: pointers into the image; interfaces in closures of generic code
//   - zones.go, zoned_keys.go, local_zone.go: knowing time zones by their content; the keys of maps that have one; time.Local
//   - lazy_map*.go: large maps, of which a copy has the entries that it uses; begin with lazy_map.go
//
// Helpers:
//
//   - invariants.go: the checks of the verify mode
//   - messages.go, text.go: warnings and refusals; texts
package copies

const wordSize = 8

// Durations, in nanoseconds.
const (
	microsecond = 1000
	millisecond = 1000 * microsecond
)
