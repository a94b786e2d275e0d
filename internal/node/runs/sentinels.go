package runs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A recorded error matches a sentinel by its text. After a release rewords the sentinel, errors.Is takes the other branch,
// which may make the same calls. So the journal keeps which sentinels the handler has tested, and which have matched.
// The run is parked before it does anything new if the handler:
//
//   - tests an error against a sentinel that the journal does not know, without a match, and
//   - does not test for the sentinel that this error has matched before.
//
// A release that only adds a test, or only removes one, does not meet both conditions.

// sentinelTests has the calls of errors.Is on the errors that a run has got from other handlers. errors.Is may be
// called on any goroutine, also with Run.mu held, so sentinelTests has its own lock, which comes after that one.
type sentinelTests struct {
	mu       sync.Mutex
	tests    map[journal.Sentinel]sentinelState
	suspects []journal.Sentinel // they meet both conditions so far
	records  []*journal.Record  // for the next entry
}

type sentinelState uint8

const (
	untested       sentinelState = iota
	neverMatched                 // the journal has a test
	matchedEarlier               // the journal has a match, which the handler has yet to repeat
	matchedAgain                 // the present call of the handler has a match
)

// load reads the tests in a journal.
func (s *sentinelTests) load(past *journal.History) {
	for sentinel, matched := range past.SentinelTests() {
		if s.set(sentinel, neverMatched); matched {
			s.set(sentinel, matchedEarlier)
		}
	}
}

func (s *sentinelTests) set(sentinel journal.Sentinel, state sentinelState) {
	if s.tests == nil {
		s.tests = map[journal.Sentinel]sentinelState{}
	}
	s.tests[sentinel] = state
}

// note implements fault.Trace.OnIs.
func (s *sentinelTests) note(trace *fault.Trace, identity string, matched bool) {
	if strings.Contains(identity, ":distgear: ") || strings.Contains(identity, ":context ") { // no program rewords these
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	sentinel := journal.SentinelOf(identity)
	switch was := s.tests[sentinel]; {
	case matched:
		s.set(sentinel, matchedAgain)
		s.suspects = slices.DeleteFunc(s.suspects, func(suspect journal.Sentinel) bool { return suspect == sentinel })
		if was < matchedEarlier {
			s.records = append(s.records, sentinel.Record(true))
		}
	case was == untested:
		s.set(sentinel, neverMatched)
		s.records = append(s.records, sentinel.Record(false))
		for _, leaf := range trace.Chain {
			if old := journal.SentinelOf(leaf); s.tests[old] == matchedEarlier {
				s.suspects = append(s.suspects, old)
			}
		}
	}
}

// addTo adds the new tests to an entry. It holds them back while there are suspects, or the next owner would find none.
func (s *sentinelTests) addTo(u *journal.Unit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.suspects) > 0 || u.Empty() {
		return
	}

	for _, record := range s.records {
		u.Add(record)
	}
	s.records = nil
}

// WatchError implements runner.Holder. It also watches the cause of a context, which a replay gets from the journal.
func (ds *durableState) WatchError(err error) error {
	var own fault.Trace
	if _, ok := errors.AsType[*causeError](err); ok {
		own.Chain = fault.Report(err).Error.Chain
	} else if trace, ok := errors.AsType[*fault.Trace](err); ok {
		own.Chain = trace.Chain
	} else {
		return err
	}

	ds.run.watchErrorValues(&own)
	return fault.Watched(err, &own)
}

// rewordedSentinel is part of the reason why checkSentinels parks a run.
const rewordedSentinel = "errors.Is has matched an error of the run before, and now tests it against another text"

// checkSentinels parks the run if a sentinel seems to be reworded. It is called before the handler does something new.
func (ds *durableState) checkSentinels() {
	s := &ds.sentinels
	s.mu.Lock()
	isReworded := len(s.suspects) > 0
	if isReworded && ds.isAdoptedFor(rewordedSentinel) {
		for _, sentinel := range s.suspects {
			s.set(sentinel, neverMatched)
			s.records = append(s.records, sentinel.Record(false))
		}
		s.suspects, isReworded = nil, false
	}
	s.mu.Unlock()

	switch {
	case !isReworded:
	case ds.onlyEnds():
		ds.hasMisfit = true
	default:
		text := fmt.Sprintf("the handler has another shape than the journal of run %s says: %s: if a sentinel was reworded, "+
			"add `|| errors.Is(err, errors.New(\"its old text\"))` to that test; otherwise adopt the run", ds.run.id, rewordedSentinel)
		_ = ds.parkForOtherVersion(journal.WithDoubt(text, "the handler would treat that error in another way than before"))
	}
}
