package status

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// maxAnswer is how many bytes of JSON the runs of one answer may have. A message holds 1 MB, and the
// workers need room too.
const maxAnswer = 700_000

// List returns at most limit runs whose names begin with prefix, without their details. Those that go
// on come first, and in each group the newest.
func (rec *Record) List(prefix string, limit int) List {
	var found []*run
	for name, r := range rec.runs {
		if strings.HasPrefix(name, prefix) {
			found = append(found, r)
		}
	}
	slices.SortFunc(found, func(a, b *run) int {
		if a.ended.IsZero() != b.ended.IsZero() {
			return a.ended.Compare(b.ended)
		}
		return cmp.Or(b.ended.Compare(a.ended), b.processes[home].joined.Compare(a.processes[home].joined), cmp.Compare(a.name, b.name))
	})

	list, size := List{Programs: []Run{}, Workers: []Worker{}, More: rec.full}, 0
	for _, r := range found {
		summary := r.summary()
		if size += jsonSize(&summary); size > maxAnswer || len(list.Programs) == limit {
			list.More = true
			break
		}
		list.Programs = append(list.Programs, summary)
	}
	return list
}

// Find returns the present or last run of a name with all details, and reports whether there is one.
func (rec *Record) Find(name string) (Run, bool) {
	r := rec.runs[name]
	if r == nil {
		return Run{}, false
	}

	found, last := r.summary(), &r.processes[home].last
	found.Statements, found.Locks = firstOf(last.Statements, maxStatements), firstOf(last.Locks, maxLocks)
	found.Pools = trimPools(last.Pools)
	if found.State == Ended {
		for i := range found.Pools {
			found.Pools[i].Rate = 0
		}
	}
	found.Events = r.timeline(&found)
	for i := range found.Processes {
		p := &found.Processes[i]
		p.Samples = firstOf(r.processes[p.Number].samples, maxSamples)
	}

	// Only a run with hundreds of processes, or with very long names, loses its older history here.
	for jsonSize(&found) > maxAnswer {
		if len(found.Events) == 0 {
			found.Processes = found.Processes[:len(found.Processes)/2]
		}
		found.Events = newerHalf(found.Events)
		for i := range found.Processes {
			found.Processes[i].Samples = newerHalf(found.Processes[i].Samples)
		}
	}
	return found, true
}

// NameOf returns the name and the host of a process of a run. Both are empty if it has not reported.
func (rec *Record) NameOf(run string, number uint32) (name, host string) {
	if r := rec.runs[run]; r != nil && r.processes[number] != nil {
		last := &r.processes[number].last
		return last.Name, last.Host
	}
	return "", ""
}

func newerHalf[E any](all []E) []E { return all[(len(all)+1)/2:] }

func jsonSize(r *Run) int {
	data, _ := json.Marshal(r) // the hub reports the error when it encodes its answer
	return len(data)
}

func (r *run) summary() Run {
	first := r.processes[home]
	s := Run{
		Name: r.name, ID: r.id(), State: Running, Build: r.build, Durable: r.durable, Reports: r.hasReports(),
		Began: first.joined.UTC(), Ended: r.ended.UTC(), ExitCode: r.exitCode, Cause: r.cause, AwaitedMembers: first.last.Awaited,
	}
	switch members := len(r.processes) - 1; {
	case !r.ended.IsZero():
		s.State = Ended
	case first.last.Waiting && members < s.AwaitedMembers:
		s.State = Waiting
	}

	for _, number := range slices.Sorted(maps.Keys(r.processes)) {
		p := r.processes[number]
		described := Process{
			Number: number, Name: p.last.Name, Host: p.last.Host, Home: number == home, State: p.state, Joined: p.joined.UTC(), Gone: p.gone.UTC(),
			CPUTime: p.last.CPU.Milliseconds(), Sent: p.last.Sent, Received: p.last.Received,
		}
		if p.state == Alive {
			described.Memory = p.last.Memory
			if len(p.samples) > 0 {
				described.CPU = p.samples[len(p.samples)-1].CPU
			}
		}
		s.Processes = append(s.Processes, described)

		// The state of a run knows its processes by number only.
		if rest, ok := strings.CutPrefix(r.cause, fmt.Sprintf("process %d ", number)); ok && !strings.HasPrefix(rest, "(") {
			s.Cause = described.title() + " " + rest
		}
	}
	return s
}

// timeline derives the events from the run's summary. They are not stored, because a later report
// may name a process, or show that it was not lost after all.
func (r *run) timeline(s *Run) []Event {
	events := []Event{{s.Began, Began, home, s.Processes[0].title() + " began the run"}}
	add := func(at time.Time, kind string, number uint32, text string) {
		// Reports overtake each other, but nothing happens before the beginning or after the end.
		if at.Before(s.Began) {
			at = s.Began
		}
		if s.State == Ended && at.After(s.Ended) {
			at = s.Ended
		}
		events = append(events, Event{at.UTC(), kind, number, text})
	}

	for _, p := range s.Processes[1:] {
		add(p.Joined, Joined, p.Number, p.title()+" joined")
	}
	for _, p := range s.Processes {
		switch {
		case p.State == Lost:
			add(p.Gone, Lost, p.Number, p.title()+" was lost")
		case p.State == Left && !r.processes[p.Number].hasReported():
			add(p.Gone, Left, p.Number, p.title()+" left or was lost")
		case p.State == Left:
			add(p.Gone, Left, p.Number, p.title()+" left")
		}
	}
	if !r.stopped.IsZero() {
		add(r.stopped, Stopped, 0, r.stopText)
	}

	if s.State == Ended {
		text := "the run ended"
		if s.ExitCode != nil {
			text += fmt.Sprintf(" with exit code %d", *s.ExitCode)
		}
		if s.Cause != "" && s.Cause != r.stopText {
			text += ": " + s.Cause
		}
		add(s.Ended, Ended, 0, text)
	}

	slices.SortStableFunc(events, func(a, b Event) int { return a.At.Compare(b.At) })
	return events
}

// title names a process as the messages of a run do.
func (p *Process) title() string {
	switch {
	case p.Host == "":
		return fmt.Sprintf("process %d", p.Number)
	case p.Name == p.Host:
		return fmt.Sprintf("process %d (%s)", p.Number, p.Host)
	}
	return fmt.Sprintf("process %d (%s on %s)", p.Number, p.Name, p.Host)
}
