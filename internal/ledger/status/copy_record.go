package status

// This file keeps what the relays of copies report, and how copies have ended.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// Limits of a CopyRecord.
const (
	maxRecordedStates = 1024
	maxRecordedCopies = 4096 // of all states
	maxEnds           = 32   // of a state
	keepEnds          = 24 * time.Hour
	maxDiagnosis      = 64 << 10 // bytes
	maxDiagnoses      = 16 << 20 // bytes of all copies
)

// CopyReport is the part of a Report that only a copy has. Such a Report has no State.
type CopyReport struct {
	PID       int    `json:"pid,omitempty"`
	Version   string `json:"version,omitempty"`
	OneActive bool   `json:"one_active,omitempty"`
	IsCheck   bool   `json:"is_check,omitempty"` // the process only compares its build with the state
	Drains    bool   `json:"drains,omitempty"`

	// These are as in Copy.
	Silent       time.Duration `json:"silent,omitempty"`
	Confirm      time.Duration `json:"confirm,omitempty"`
	Unconfirmed  time.Duration `json:"unconfirmed,omitempty"`
	Confirms     uint64        `json:"confirms,omitempty"`
	ConfirmTotal time.Duration `json:"confirm_total,omitempty"`

	// Diagnosis is the copy's latest protocol.Diagnosis, unless that has no locks.
	Diagnosis    []byte        `json:"diagnosis,omitempty"`
	DiagnosisAge time.Duration `json:"diagnosis_age,omitempty"`

	End *CopyEnd `json:"end,omitempty"` // only in the last report, and without the identity and the time
}

func (r *CopyReport) trim() {
	r.Version = printable(r.Version, maxName)
	if len(r.Diagnosis) > maxDiagnosis {
		r.Diagnosis = nil
	}
	if e := r.End; e != nil {
		e.CopyIdentity, e.At = CopyIdentity{}, time.Time{}
		e.Signal, e.Cause = printable(e.Signal, maxName), printable(e.Cause, maxSentence)
		if e.How != Exited && e.How != Signalled {
			e.How = Lost
		}
	}
}

// A CopyRoster lists the copies that a hub's ledger has attached to a state.
type CopyRoster struct {
	State  string
	Copies []AttachedCopy // by ascending Process
}

// An AttachedCopy is what the ledger knows of a copy.
type AttachedCopy struct {
	Process      uint32
	Session      uint64
	Build, Label string
	Role         string
	OneActive    bool
}

// A CopyEvent is the arrival of a copy or, with End, its end.
type CopyEvent struct {
	State string
	Copy  CopyIdentity
	End   *CopyEnd
}

// CopyRecord is what a hub remembers of copies. The zero value is empty. It is not safe for concurrent use.
//
// Like a Record it has two sources, of which either may come first. Reports say who a copy is and how it ends. Rosters
// reveal the copies that send none. A copy is gone once neither has named it for maxSilence, and has then exactly one end.
// At a limit, further copies are known only from the roster of the moment.
type CopyRecord struct {
	states    map[string]*recordedState
	copies    int
	diagnoses int       // bytes
	began     time.Time // of the first report or roster
}

type recordedState struct {
	copies       map[uint64]*recordedCopy // by session
	ends         []recordedEnd            // the newest first
	crashes      uint64
	wantsStandby bool
	latest       uint32 // the process that wantsStandby is of
}

type recordedCopy struct {
	identity CopyIdentity
	report   CopyReport // zero before the first

	firstAt, namedAt time.Time // by either source
	reportedAt       time.Time // zero before the first report
	promptAt         time.Time // of the first report, or of the latest without a slowConfirmation

	isAnnounced, hasEnded bool
	lacksDiagnosis        bool // there was no room for that of its latest report
}

type recordedEnd struct {
	CopyEnd

	session uint64
}

// recordedName returns the name of a state as JSON has it in reports.
func recordedName(name string) string { return string([]rune(name)) }

func (a *AttachedCopy) identity() CopyIdentity {
	return CopyIdentity{Process: a.Process, Name: cmp.Or(printable(a.Label, maxName), nameOfProcess(a.Process)), Build: printable(a.Build, maxName)}
}

func nameOfProcess(number uint32) string { return "process " + strconv.FormatUint(uint64(number), 10) }

// AddReport records the report of a copy, and returns what is new in it.
func (rec *CopyRecord) AddReport(now time.Time, report *Report) (events []CopyEvent) {
	report.Trim()
	s, c := rec.noteCopy(now, report.Program, report.Session)
	if c == nil || c.hasEnded {
		return nil
	}

	started := c.identity.Started
	if started.IsZero() {
		started = now.Add(-report.Age).Truncate(time.Millisecond).UTC()
	}
	rec.replaceReport(c, *report.Copy)
	c.reportedAt = now
	if c.promptAt.IsZero() || max(c.report.Confirm, c.report.Unconfirmed) < slowConfirmation {
		c.promptAt = now
	}
	c.identity = CopyIdentity{
		Process: report.Number, Name: cmp.Or(report.Name, nameOfProcess(report.Number)), Host: report.Host, PID: c.report.PID,
		Version: c.report.Version, Build: report.Build, Started: started,
	}
	if c.report.IsCheck {
		c.isAnnounced, c.hasEnded = true, true
		return nil
	}

	if report.Number >= s.latest || len(s.copies) == 1 { // the numbers begin again after a drop
		s.latest, s.wantsStandby = report.Number, c.report.OneActive
	}
	events = rec.announce(report.Program, c, started)
	if end := c.report.End; end != nil {
		events = append(events, s.addEnd(report.Program, report.Session, *end, now)...)
	}
	return events
}

// replaceReport keeps the diagnosis only of a live copy, and only if there is room.
func (rec *CopyRecord) replaceReport(c *recordedCopy, report CopyReport) {
	rec.diagnoses -= len(c.report.Diagnosis)
	if c.lacksDiagnosis = rec.diagnoses+len(report.Diagnosis) > maxDiagnoses; c.lacksDiagnosis || report.End != nil {
		report.Diagnosis = nil
	}
	rec.diagnoses += len(report.Diagnosis)
	c.report = report
}

func (rec *CopyRecord) removeCopy(s *recordedState, session uint64) {
	rec.diagnoses -= len(s.copies[session].report.Diagnosis)
	rec.copies--
	delete(s.copies, session)
}

// noteCopy finds or adds a copy that a source has named. It returns nil if there is no room.
func (rec *CopyRecord) noteCopy(now time.Time, state string, session uint64) (*recordedState, *recordedCopy) {
	if rec.states == nil {
		rec.states = map[string]*recordedState{}
	}
	rec.began = cmp.Or(rec.began, now)

	s := rec.states[state]
	if s == nil {
		if state == "" || len(state) > maxRunName || rec.copies >= maxRecordedCopies || !rec.makeRoom() {
			return nil, nil
		}
		s = &recordedState{copies: map[uint64]*recordedCopy{}}
		rec.states[state] = s
	}

	c := s.copies[session]
	if c == nil {
		if rec.copies >= maxRecordedCopies {
			return nil, nil
		}
		c = &recordedCopy{firstAt: now, isAnnounced: s.hasEnd(session)}
		s.copies[session] = c
		rec.copies++
	}
	c.namedAt = now
	return s, c
}

// makeRoom forgets the state without copies whose last one ended first, if necessary, and reports whether another fits.
func (rec *CopyRecord) makeRoom() bool {
	if len(rec.states) < maxRecordedStates {
		return true
	}

	oldest := ""
	for name, s := range rec.states {
		if len(s.copies) == 0 && (oldest == "" || s.ends[0].At.Before(rec.states[oldest].ends[0].At)) {
			oldest = name
		}
	}
	delete(rec.states, oldest)
	return oldest != ""
}

// announce returns the arrival of a copy once, unless the copy is older than the record.
func (rec *CopyRecord) announce(state string, c *recordedCopy, arrived time.Time) []CopyEvent {
	isNew := !c.isAnnounced && arrived.After(rec.began)
	if c.isAnnounced = true; !isNew {
		return nil
	}
	return []CopyEvent{{State: state, Copy: c.identity}}
}

func (s *recordedState) hasEnd(session uint64) bool {
	return slices.ContainsFunc(s.ends, func(e recordedEnd) bool { return e.session == session })
}

// addEnd ignores a copy that was cut off, has been counted as lost, and reports its end when the link is back.
func (s *recordedState) addEnd(state string, session uint64, end CopyEnd, at time.Time) []CopyEvent {
	c := s.copies[session]
	if c.hasEnded = true; s.hasEnd(session) {
		return nil
	}

	end.CopyIdentity, end.At = c.identity, at.Truncate(time.Millisecond).UTC()
	if end.IsCrash() {
		s.crashes++
	}
	s.ends = append(s.ends, recordedEnd{end, session})
	slices.SortStableFunc(s.ends, func(a, b recordedEnd) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(b.Process, a.Process)) })
	s.ends = s.ends[:min(len(s.ends), maxEnds)]
	return []CopyEvent{{state, c.identity, &end}}
}

// Compare brings the record in line with all the states that the hub has, and returns what is new. The hub calls it about
// once a second, and first before any report.
func (rec *CopyRecord) Compare(now time.Time, rosters []CopyRoster) (events []CopyEvent) {
	rec.began = cmp.Or(rec.began, now)
	for _, roster := range rosters {
		for _, attached := range roster.Copies {
			s, c := rec.noteCopy(now, recordedName(roster.State), attached.Session)
			if c == nil || !c.reportedAt.IsZero() {
				continue
			}
			if c.identity = attached.identity(); attached.OneActive && attached.Process >= s.latest {
				s.latest, s.wantsStandby = attached.Process, true
			}
		}
	}

	for name, s := range rec.states {
		for session, c := range s.copies {
			if now.Sub(c.firstAt) >= maxSilence { // no report is going to say more
				events = append(events, rec.announce(name, c, c.firstAt)...)
			}
			if now.Sub(c.namedAt) < maxSilence {
				continue
			}

			if !c.hasEnded && c.reportedAt.IsZero() {
				events = append(events, s.addEnd(name, session, CopyEnd{How: Unknown}, c.namedAt)...)
			} else if !c.hasEnded {
				events = append(events, s.addEnd(name, session, CopyEnd{How: Lost}, c.namedAt)...)
			}
			rec.removeCopy(s, session)
		}

		s.ends = slices.DeleteFunc(s.ends, func(e recordedEnd) bool { return now.Sub(e.At) > keepEnds })
		if len(s.copies)+len(s.ends) == 0 {
			delete(rec.states, name)
		}
	}
	return events
}

// Forget follows the drop of a state.
func (rec *CopyRecord) Forget(state string) {
	if s := rec.states[recordedName(state)]; s != nil {
		for session := range s.copies {
			rec.removeCopy(s, session)
		}
		delete(rec.states, recordedName(state))
	}
}

// Names returns, in any order, the names under which copies run or have ended.
func (rec *CopyRecord) Names() []string { return slices.Collect(maps.Keys(rec.states)) }

// NameCopy returns the words by which a message names the copy with a number, as in "copy 2 (web-1, process 4711 on node-a)".
// A copy that has not reported its process has only its number.
func (rec *CopyRecord) NameCopy(state string, number uint32) string {
	if s := rec.states[recordedName(state)]; s != nil {
		for _, c := range s.copies {
			if id := &c.identity; id.Process == number && id.PID != 0 && !c.hasEnded {
				return fmt.Sprintf("copy %d (%s, process %d on %s)", number, id.Name, id.PID, id.Host)
			}
		}
	}
	return fmt.Sprintf("copy %d", number)
}

// Describe returns all about a state but its locks, and what its copies have reported of those.
func (rec *CopyRecord) Describe(now time.Time, roster CopyRoster) (*StateCopies, LockReports) {
	s := cmp.Or(rec.states[recordedName(roster.State)], new(recordedState))
	described := &StateCopies{
		Name: roster.State, WantsStandby: s.wantsStandby, Copies: []Copy{}, Held: []LongLock{}, Ends: []CopyEnd{}, Crashes: s.crashes,
	}
	for _, e := range s.ends {
		described.Ends = append(described.Ends, e.CopyEnd)
	}

	var reports LockReports
	for _, attached := range roster.Copies {
		c := s.copies[attached.Session]
		if c == nil || c.reportedAt.IsZero() {
			described.Copies = append(described.Copies, Copy{CopyIdentity: attached.identity(), Role: attached.Role})
			described.WantsStandby = described.WantsStandby || attached.OneActive && attached.Process > s.latest
			continue
		}
		described.Copies = append(described.Copies, c.describe(now, attached.Role))
		reports.more = reports.more || c.lacksDiagnosis
		reports.add(attached.Process, c.report.Diagnosis, c.report.DiagnosisAge+now.Sub(c.reportedAt))
	}
	return described, reports
}

func (c *recordedCopy) describe(now time.Time, role string) Copy {
	r := &c.report
	milliseconds := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }
	described := Copy{
		CopyIdentity: c.identity, Role: role, Reports: true, slowFor: c.reportedAt.Sub(c.promptAt),
		Confirm: milliseconds(r.Confirm), Unconfirmed: r.Unconfirmed.Milliseconds(), Confirms: r.Confirms, ConfirmTotal: milliseconds(r.ConfirmTotal),
	}

	if age := now.Sub(c.reportedAt); r.Silent > 0 || age >= maxSilence {
		described.Silent = (r.Silent + age).Milliseconds()
	}
	if r.End != nil {
		described.Role = Retired
	} else if r.Drains && role != Retired {
		described.Role = Draining
	}
	return described
}
