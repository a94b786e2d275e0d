package status

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"time"
)

// Limits of a Record.
const (
	maxRuns      = 256
	maxProcesses = 512  // of a run
	maxSamples   = 300  // of a process
	runSamples   = 4096 // of all processes of a run
	keepEnded    = time.Hour
)

const (
	// maxSilence is how long a process that is in no Roster may be silent before it counts as lost.
	// Its last report may be under way, or its run may be in the memory of another hub.
	maxSilence = 3 * time.Second

	minSampleTime = 800 * time.Millisecond // a shorter one would show the ticks of the CPU's clock

	home = 1 // protocol.Home
)

// A Roster lists the processes that a hub's state has in a run.
type Roster struct {
	Program  string
	Build    string
	Durable  bool
	Sessions map[uint32]uint64 // by the number of the process
}

// Record is what a hub remembers of program runs: for each name the present run, or else the last
// one. The zero value is empty. It is not safe for concurrent use.
//
// It has two sources. Reports say who the processes are and how they end. Rosters say which
// processes exist, and so reveal those that die without a report, or are too old to send any.
// Either may come first, and a Roster may be a moment out of date.
//
// The session of home identifies a run. A member does not know that session, so its report counts
// for the run that has the name at that time, unless the member is known from the run before.
type Record struct {
	runs map[string]*run
	full bool // a run has found no room since the last Compare began
}

type run struct {
	name, build string
	durable     bool
	processes   map[uint32]*process // by number; home is always there
	former      map[uint64]bool     // the sessions of the name's last run, whose reports may be late

	stopped  time.Time
	stopText string

	ended    time.Time // zero while the run goes on
	exitCode *int      // nil until a process reports the result
	cause    string
}

type process struct {
	session      uint64
	state        string
	joined, gone time.Time
	heard        time.Time // when the last report came
	last         Report    // zero before the first
	sampled      Report    // the counters at the last sample
	samples      []Sample
}

func (p *process) hasReported() bool { return !p.heard.IsZero() }

// saidFarewell reports whether the state of the process is from its last report, and thus final.
func (p *process) saidFarewell() bool { return p.hasReported() && p.last.State != Alive }

// AddReport records a report. It ignores one that is malformed or belongs to no known run.
func (rec *Record) AddReport(now time.Time, report *Report) {
	if report.Number == 0 || !slices.Contains([]string{Alive, Left, Lost, Ended}, report.State) {
		return
	}
	report.Trim()
	now = now.Truncate(time.Millisecond)

	r := rec.runs[report.Program]
	if report.Number == home {
		r = rec.runOf(now, report.Program, report.Session)
	}
	if r == nil || r.former[report.Session] {
		return
	}

	// A live member that an ended run does not know is of the next run, whose home has yet to report.
	if r.processes[report.Number] == nil && !r.ended.IsZero() && report.State == Alive {
		return
	}
	p := r.processOf(now, report.Number, report.Session)
	if p == nil || p.saidFarewell() {
		return
	}

	r.build, r.durable = report.Build, report.Durable
	p.update(now, report, min(maxSamples, runSamples/len(r.processes)))
	r.applyState(now, p)
}

// runOf returns the run with the given home, which replaces any other of that name. It returns nil
// if that run is over and replaced, or if there is no room.
func (rec *Record) runOf(now time.Time, name string, session uint64) *run {
	old := rec.runs[name]
	switch {
	case old != nil && old.processes[home].session == session:
		return old
	case old != nil && old.former[session], name == "", len(name) > maxRunName:
		return nil
	case old == nil && !rec.makeRoom():
		rec.full = true
		return nil
	}

	r := &run{name: name, processes: map[uint32]*process{}, former: map[uint64]bool{}}
	r.processOf(now, home, session)

	// If the end of the old run was never reported, members of the new one may have been taken for
	// its own. Their next reports must count.
	if old != nil && old.exitCode != nil {
		for _, p := range old.processes {
			r.former[p.session] = true
		}
	}

	if rec.runs == nil {
		rec.runs = map[string]*run{}
	}
	rec.runs[name] = r
	return r
}

// makeRoom forgets the run that ended first, if necessary, and reports whether another run fits.
func (rec *Record) makeRoom() bool {
	if len(rec.runs) < maxRuns {
		return true
	}

	var oldest *run
	for _, r := range rec.runs {
		if !r.ended.IsZero() && (oldest == nil || r.ended.Before(oldest.ended)) {
			oldest = r
		}
	}
	if oldest != nil {
		delete(rec.runs, oldest.name)
	}
	return oldest != nil
}

// processOf finds or adds a process. It returns nil if another session has the number, or if the
// run is full of live processes.
func (r *run) processOf(now time.Time, number uint32, session uint64) *process {
	if p := r.processes[number]; p != nil {
		if p.session != session {
			return nil
		}
		return p
	}

	if len(r.processes) >= maxProcesses {
		numbers := slices.Sorted(maps.Keys(r.processes))
		i := slices.IndexFunc(numbers, func(n uint32) bool { return n != home && r.processes[n].state != Alive })
		if i < 0 {
			return nil
		}
		delete(r.processes, numbers[i])
	}

	r.processes[number] = &process{session: session, state: Alive, joined: now}
	return r.processes[number]
}

// update takes over a report, and keeps the latest limit samples.
func (p *process) update(now time.Time, report *Report, limit int) {
	if !p.hasReported() {
		p.joined = now.Add(-report.Age).Truncate(time.Millisecond)
	}
	report.CPU = max(report.CPU, p.last.CPU) // that of a process which has exited reads as zero
	p.heard, p.last = now, *report

	if span := report.Age - p.sampled.Age; span >= minSampleTime && report.State == Alive {
		rate := func(from, to int64) float64 { return float64(max(to-from, 0)) / span.Seconds() }
		cores := rate(int64(p.sampled.CPU), int64(report.CPU)) / float64(time.Second)
		p.samples = append(p.samples, Sample{
			At: now.UTC(), CPU: math.Round(100*cores) / 100, Memory: report.Memory,
			SentPerSecond: int64(rate(p.sampled.Sent, report.Sent)), ReceivedPerSecond: int64(rate(p.sampled.Received, report.Received)),
		})
		p.sampled = Report{Age: report.Age, CPU: report.CPU, Sent: report.Sent, Received: report.Received}
	}
	if len(p.samples) > limit {
		p.samples = slices.Clone(p.samples[len(p.samples)-limit:])
	}
}

// applyState draws the consequences of the state in the last report of a process.
func (r *run) applyState(now time.Time, p *process) {
	switch report := &p.last; report.State {
	case Alive:
		// The process, and with home the run, may have been given up because of a silence.
		if report.Number == home && r.exitCode == nil {
			r.ended, r.cause = time.Time{}, ""
		}
		if r.ended.IsZero() {
			p.state, p.gone = Alive, time.Time{}
		}

	case Ended:
		r.end(now)
		p.state, p.gone = Ended, r.ended
		if r.exitCode == nil {
			r.exitCode, r.cause = new(report.ExitCode), report.Cause
		}
		if report.Stopped && r.stopped.IsZero() { // the request went to another hub
			r.stopped, r.stopText = r.ended, report.Cause
		}

	default:
		r.remove(now, report.Number, report.State)
	}
}

// remove records that a process has left or is lost. The run ends with its home.
func (r *run) remove(now time.Time, number uint32, state string) {
	p := r.processes[number]
	if p.state = state; p.gone.IsZero() {
		p.gone = now
	}
	if number == home && r.ended.IsZero() {
		r.end(now)
		if state == Lost {
			r.cause = "home was lost"
		}
	}
}

// end records the end of the run, and of the processes that are still in it.
func (r *run) end(now time.Time) {
	if !r.ended.IsZero() {
		return
	}

	r.ended = now
	for _, p := range r.processes {
		if p.state != Alive {
			continue
		}
		p.state, p.gone = Ended, now
		if p.hasReported() && now.Sub(p.heard) >= maxSilence { // its loss may be what has ended the run
			p.state = Lost
		}
	}
}

// Compare brings the record in line with all the runs that the hub's state has, and forgets those
// that ended long ago. The hub calls it about once a second.
func (rec *Record) Compare(now time.Time, rosters []Roster) {
	now, rec.full = now.Truncate(time.Millisecond), false

	present := map[uint64]bool{}
	for _, roster := range rosters {
		name := string([]rune(roster.Program)) // as JSON has it in reports
		r := rec.runOf(now, name, roster.Sessions[home])
		if r == nil || r.exitCode != nil || r.processes[home].saidFarewell() {
			continue
		}

		// An earlier Roster may have been out of date.
		r.ended, r.cause = time.Time{}, ""
		r.build, r.durable = printable(roster.Build, maxName), roster.Durable
		for number, session := range roster.Sessions {
			present[session] = true
			if p := r.processOf(now, number, session); p != nil && !p.saidFarewell() {
				p.state, p.gone = Alive, time.Time{}
			}
		}
	}

	for name, r := range rec.runs {
		if !r.ended.IsZero() && now.Sub(r.ended) > keepEnded {
			delete(rec.runs, name)
		}

		// Home comes first: its end is also that of the members.
		for _, number := range slices.Sorted(maps.Keys(r.processes)) {
			switch p := r.processes[number]; {
			case p.state != Alive || present[p.session]:
			case !p.hasReported() && number == home: // nobody will say how the process has gone
				r.remove(now, number, Ended)
			case !p.hasReported():
				r.remove(now, number, Left)
			case now.Sub(p.heard) >= maxSilence:
				r.remove(now, number, Lost)
			}
		}
	}
}

// Stop notes that a run is to be stopped, and reports whether it can be: see StopRequest.
func (rec *Record) Stop(now time.Time, q StopRequest) bool {
	r := rec.runs[q.Name]
	if r == nil || r.id() != q.ID || !r.ended.IsZero() || !r.hasReports() {
		return false
	}
	if !r.stopped.IsZero() {
		return true
	}

	r.stopped, r.stopText = now.Truncate(time.Millisecond), "the run was stopped"
	if by := printable(q.By, maxName); by != "" {
		r.stopText += " by " + by
	}
	if reason := printable(q.Reason, maxSentence-len(r.stopText)-len(": ")); reason != "" {
		r.stopText += ": " + reason
	}
	return true
}

// StopOrder returns the text with which a run is to end, and the sessions of the relays that can end
// it. There are none unless Stop has been called for the run, and it still goes on.
func (rec *Record) StopOrder(name string) (text string, sessions []uint64) {
	r := rec.runs[name]
	if r == nil || r.stopped.IsZero() {
		return "", nil
	}
	for _, p := range r.processes {
		if p.state == Alive && p.hasReported() {
			sessions = append(sessions, p.session)
		}
	}
	return r.stopText, sessions
}

func (r *run) id() string { return strconv.FormatUint(r.processes[home].session, 16) }

func (r *run) hasReports() bool {
	for _, p := range r.processes {
		if p.hasReported() {
			return true
		}
	}
	return false
}
