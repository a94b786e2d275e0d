package work

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A search looks at the runs in the queue that were raised in its time, one by one, and then at the blocks of the
// archive that may have matches. An index of the queue's labels would cost each open run memory, also in clusters
// that never search.
//
// The work is divided into slices of a few milliseconds, between which the ledger goes on. A page ends after
// some slices, however few runs it has.
const (
	workPerSlice  = 1 << 14 // looks at a run in the queue, or at the description of a block
	slicesPerPage = 16

	workOfReadingRun = 4 // a look in the queue that needs the run's labels or waits

	workOfRecord   = 2 // unpacking an archived run
	workOfDecoding = 8 // and reading its fields
)

// Search is the state of one page of a search.
type Search struct {
	proto.RunQuery
	filter    taskqueue.Filter // without its State
	states    []string         // as proto.Query.State; a run must have one of them
	selection archive.Selection
	node      func(machine.Session) string

	// Where the search is: below a number in the queue, or after a position in the archive.
	inArchive bool
	below     uint64
	after     archive.Position
	done      bool
	slices    int // that this page has taken

	found []proto.TaskState
	limit int
	room  int // bytes
}

// NewSearch begins a page of a query with Runs. node returns the name of a session's node.
func NewSearch(q *proto.Query, node func(machine.Session) string) *Search {
	s := &Search{RunQuery: *q.Runs, filter: q.Filter(), node: node, limit: q.Limit, room: proto.MaxPageBytes}
	s.filter.State, s.states = "", []string{q.State}
	if len(s.States) > 0 { // each known state once, however long the list is
		known := append(taskqueue.StateNames(), taskqueue.NotOK, proto.StuckRuns)
		s.states = slices.DeleteFunc(known, func(state string) bool { return !slices.Contains(s.States, state) })
	}

	s.selection = archive.Selection{Required: kindMarks(q.Kind), From: s.From, Before: s.Before, OnlyDependent: s.Descendants}
	var archived string // a state that includes those in which the search wants archived runs
	for _, state := range s.states {
		if marks := stateMark(state); marks != 0 {
			if archived = state; s.selection.Marks != 0 {
				archived = "ended"
			}
			s.selection.Marks |= marks
		}
	}
	selectLabels(&s.selection, s.Labels, archived)

	if s.after, s.inArchive = parseArchiveCursor(q.After); !s.inArchive {
		s.below, _ = strconv.ParseUint(q.After, 10, 64) // 0: from the newest
	}
	return s
}

// Continue does one slice of the search in x, which is nil if the executor has gone. It reports whether the page
// takes another slice.
func (s *Search) Continue(x *Executor) bool {
	switch {
	case x == nil:
		s.done = true
	case s.inArchive:
		x.searchArchive(s)
	default:
		x.searchQueue(s)
	}

	s.slices++
	return !s.done && !s.isFull(0) && s.slices < slicesPerPage
}

// Page returns the runs that were found, and the After of the next page.
func (s *Search) Page() (found []proto.TaskState, next string) { return s.found, s.cursor() }

// cursor returns Page.Next.
func (s *Search) cursor() string {
	switch {
	case s.done:
		return ""
	case s.inArchive:
		return proto.ArchiveCursor + formatPosition(s.after)
	}
	return strconv.FormatUint(s.below, 10)
}

// isFull reports whether the page is full with so many more runs.
func (s *Search) isFull(more int) bool { return len(s.found)+more >= s.limit || s.room <= 0 }

// searchQueue does one slice of a search among the runs in memory.
func (x *Executor) searchQueue(s *Search) {
	if x.queueMayHave(s) && !x.scanQueue(s) {
		return
	}
	s.inArchive, s.done = true, x.archive == nil || s.selection.Marks == 0
}

// queueMayHave reports whether a run in memory may be in a state that a search wants. So the question whether
// anything is stuck or parked costs nothing while all is well, however long the backlog is.
func (x *Executor) queueMayHave(s *Search) bool {
	return slices.ContainsFunc(s.states, func(state string) bool {
		if state == proto.StuckRuns && x.keepsRuns() { // else the stuck runs are not counted
			return x.stuck > 0
		}
		return x.queue.MayHave(state)
	})
}

// scanQueue looks at runs in memory until the slice ends, and reports whether it has passed all that may match.
func (x *Executor) scanQueue(s *Search) (passed bool) {
	if s.Before != 0 {
		if end := x.queue.NumberAt(s.Before); s.below == 0 || end < s.below {
			s.below = end
		}
	}

	work, workOfLook := 0, 1
	if slices.Contains(s.states, proto.StuckRuns) || s.Labels != "" {
		workOfLook = workOfReadingRun
	}
	for t := range x.queue.Below(s.below) {
		if t.Submitted < s.From { // and so were all that follow
			return true
		}
		if work += workOfLook; work > workPerSlice || s.isFull(0) {
			return false
		}

		s.below = t.Number
		if x.matches(s, t) {
			st := x.describeFound(s, t)
			s.found, s.room = append(s.found, st), s.room-st.Size()
		}
	}
	return true
}

// searchArchive does one slice of a search among the archived runs.
func (x *Executor) searchArchive(s *Search) {
	defer x.dropCopies()
	if s.done = true; x.archive == nil {
		return
	}

	// isKept may read other blocks, so the matches are collected first.
	var matches []*task
	var states []proto.TaskState
	work, needles := 0, storedLabels(s.Labels)
	for at, r := range x.archive.Select(s.after, &s.selection) {
		if work >= workPerSlice || s.isFull(len(matches)) {
			s.done = false
			break
		}

		s.after = at
		if r.ID == "" {
			work++
			continue
		}
		if work += workOfRecord; !s.wantsID(r.ID) || !containsAll(r.Data, needles) {
			continue
		}

		work += workOfDecoding
		t := x.decodeArchived(r.ID, r.Data)
		if !x.matches(s, t) {
			delete(x.copies, t)
			continue
		}
		st := x.describeFound(s, t)
		st.Archived = formatPosition(at)
		matches, states, s.room = append(matches, t), append(states, st), s.room-st.Size()
	}

	for i, t := range matches {
		if kept := x.isKept(t); kept || s.Stored {
			states[i].Replaced = !kept && x.findStored(t.ID).Number != t.Number
			s.found = append(s.found, states[i])
		}
	}
}

// storedLabels returns the bytes that an archived run with these labels certainly has.
func storedLabels(labels string) (lines [][]byte) {
	for line := range runlog.EachLabel(labels) {
		if !strings.HasPrefix(line, runlog.ScheduleLabel+"=") && !strings.HasPrefix(line, runlog.UntakenLabel+"=") {
			lines = append(lines, []byte(line))
		}
	}
	return lines
}

func containsAll(data []byte, needles [][]byte) bool {
	for _, needle := range needles {
		if !bytes.Contains(data, needle) {
			return false
		}
	}
	return true
}

// wantsID reports whether a run with an ID may match.
func (s *Search) wantsID(id string) bool {
	return strings.HasPrefix(id, s.filter.Prefix) && (!s.Descendants || strings.Contains(id, "/"))
}

// matches reports whether a search wants a run.
func (x *Executor) matches(s *Search, t *task) bool {
	return t.Submitted >= s.From && (s.Before == 0 || t.Submitted < s.Before) &&
		s.wantsID(t.ID) && taskqueue.Matches(&s.filter, t) &&
		slices.ContainsFunc(s.states, func(state string) bool { return x.hasState(t, state) }) &&
		(s.Labels == "" || runlog.HasLabels(x.labelsOf(t), s.Labels))
}

// hasState reports whether a run is in a state of proto.Query.
func (x *Executor) hasState(t *task, state string) bool {
	if state == proto.StuckRuns { // such a run is delayed, or ready for its next attempt
		return x.waitsFor(t.Number, runlog.WaitDecision)
	}
	return taskqueue.Matches(&taskqueue.Filter{State: state}, t)
}

func (x *Executor) describeFound(s *Search, t *task) proto.TaskState {
	st := proto.NewTaskState(t, s.node)
	st.History, st.RunLabels = nil, x.labelsOf(t)
	x.describeRun(&st, t)
	return st
}
