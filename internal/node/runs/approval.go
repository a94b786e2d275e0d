package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A decision belongs to one request. The requests of a run under one name are numbered from 1, through all its rounds,
// and each waits for a signal of its own: "approve NAME" for the first, then "approve NAME (request 2)", and so on. So
// the owner cannot take a repeated or late decision for a later request, however it was sent. Finder.Approve only adds
// that the sender learns of it.
//
// The journal has all of them under the first name, as in release 0.5.0, so either release replays the other's. An owner
// of that release also waits only for the first name. Such an owner may join at any time, so a decision is sent under
// that name, and the owner renames it by the number in its value. Only a run that has a stale decision pending needs
// the numbered name to wake.

const approvalPrefix = journal.ApprovalPrefix

// requestInfix precedes the number in the name of any request but the first.
const requestInfix = " (request "

// numberedSignal returns the signal for which a request waits, given that of the first request.
func numberedSignal(first string, request int) string {
	if request <= 1 {
		return first
	}
	return first + requestInfix + strconv.Itoa(request) + ")"
}

// cutRequest is the inverse of numberedSignal. The number is 0 if the name has none, or is not that of an approval.
func cutRequest(signal string) (first string, request int) {
	at := strings.LastIndex(signal, requestInfix)
	if at < 0 || !strings.HasPrefix(signal, approvalPrefix) {
		return signal, 0
	}

	request, _ = strconv.Atoi(strings.TrimSuffix(signal[at+len(requestInfix):], ")"))
	if request <= 1 || numberedSignal(signal[:at], request) != signal {
		return signal, 0
	}
	return signal[:at], request
}

// journaledName returns the name under which the journal has a signal.
func journaledName(signal string) string {
	first, _ := cutRequest(signal)
	return first
}

// journaledNames is journaledName for the signals of a wait. A request has only one.
func journaledNames(signals []string) []string {
	if len(signals) == 1 && journaledName(signals[0]) != signals[0] {
		return []string{journaledName(signals[0])}
	}
	return signals
}

// AwaitApproval waits until the named request is approved or refused, and returns the decision. It
// returns errors as AwaitMessage does, and fault.ErrInvalid if the signal carries no decision.
func (r *Run) AwaitApproval(ctx context.Context, name string) (a record.Approval, err error) {
	if _, request := cutRequest(approvalPrefix + name); request != 0 {
		return a, fmt.Errorf("%w: the name %q of an approval must not end in the number of a request", fault.ErrInvalid, name)
	}

	m, err := r.AwaitMessage(ctx, SignalQuery{Names: []string{approvalPrefix + name}, isApproval: true})
	if err != nil {
		return a, err
	}
	if err = json.Unmarshal(m.Value, &a); err != nil {
		err = fmt.Errorf("%w: the decision about %s: %w", fault.ErrInvalid, name, err)
	}
	return a, err
}

// awaitedSignals returns the names of the signals that end a wait. isNew says that the journal has no result of it.
func (ds *durableState) awaitedSignals(q *SignalQuery, isNew bool) []string {
	if !q.isApproval {
		return q.Names
	}

	first := q.Names[0]
	ds.Requests = cmp.Or(ds.Requests, ds.EarlierRequests)
	request := max(ds.Requests.Count(first), ds.EarlierRequests.Count(first)+len(ds.past.EndedWaits(first)))
	if isNew {
		request++
	}
	ds.Requests = ds.Requests.With(first, request)
	ds.ensureTalk().Requests = ds.Requests.Bounded()

	for i := range ds.Signals {
		ds.numberDecision(&ds.Signals[i])
	}
	return []string{numberedSignal(first, request)}
}

// numberDecision renames a decision that was sent under the first name, if it is about the latest request.
func (ds *durableState) numberDecision(s *journal.Signal) {
	if !strings.HasPrefix(s.Name, approvalPrefix) || journaledName(s.Name) != s.Name {
		return
	}
	if request := ds.Requests.Count(s.Name); request > 1 && decisionIn(s.Value).Request == request {
		s.Name = numberedSignal(s.Name, request)
	}
}

// awaitFirstNames lets a decision under the first name wake a run that is about to be suspended. It leaves out a name
// under which a stale decision is pending, or the run would wake again and again.
func (ds *durableState) awaitFirstNames(release *journal.Release) {
	for _, wait := range release.Signals {
		first, request := cutRequest(wait)
		if request != 0 && !slices.ContainsFunc(ds.Signals, func(s journal.Signal) bool { return journaledName(s.Name) == first }) {
			release.Signals = append(release.Signals, first)
		}
	}
}

// awaitsLaterRequest reports whether a run waits for a numbered signal that has a first name.
func awaitsLaterRequest(waits []string, first string) bool {
	return slices.ContainsFunc(waits, func(wait string) bool { return wait != first && journaledName(wait) == first })
}

// decisionIn returns the decision that a signal carries, or the zero value.
func decisionIn(value []byte) (a record.Approval) {
	_ = json.Unmarshal(value, &a) // AwaitApproval reports the error
	return a
}

// ApprovalSignal returns the signal that AwaitApproval waits for.
func ApprovalSignal(name string, a record.Approval) (journal.Signal, error) {
	v, err := json.Marshal(a)
	return journal.Signal{Name: approvalPrefix + name, Value: v}, err
}

// endedRequests returns the requests for an approval that have ended in the present round of a run, and the number
// of the next one. first is the signal of the first request. A journal that cannot be read counts as empty.
func endedRequests(v *runlog.View, first string) (ended []*journal.SignalWait, next int) {
	if units, err := runlog.Units(v.Journal); err == nil && v.MissingKey == "" {
		if past, err := journal.Read(units); err == nil {
			ended = past.EndedWaits(first)
		}
	}
	return ended, v.EarlierRequests.Count(first) + len(ended) + 1
}

// numberWaits returns the waits of a run with the numbers of their requests, which an owner of release 0.5.0 leaves out.
func numberWaits(v *runlog.View) []string {
	waits := slices.Clone(v.Waits)
	for i, wait := range waits {
		if strings.HasPrefix(wait, approvalPrefix) && journaledName(wait) == wait && !awaitsLaterRequest(v.Waits, wait) {
			_, next := endedRequests(v, wait)
			waits[i] = numberedSignal(wait, next)
		}
	}
	return waits
}

// Approve sends the decision about one request of a durable run. name may have the request's number, as in the run's
// record. A decision without a number is about the first request.
func (f Finder) Approve(ctx context.Context, id record.RunID, name string, a record.Approval) error {
	first, named := cutRequest(approvalPrefix + name)
	if a.Request < 0 || named != 0 && a.Request != 0 && a.Request != named {
		return fmt.Errorf("%w: %q cannot be request %d", fault.ErrInvalid, name, a.Request)
	}
	a.Request, name = cmp.Or(a.Request, named), strings.TrimPrefix(first, approvalPrefix)
	request := max(a.Request, 1)

	v, err := f.Durable.Inspect(ctx, string(id))
	if err != nil {
		return err
	}

	// Without a number, an equal decision may be meant for the next request, so the sender must not get nil for it.
	ended, next := endedRequests(&v, first)
	switch i := len(ended) - (next - request); {
	case a.Request != 0 && i >= 0 && i < len(ended) && decisionIn(ended[i].Value) == a:
		return nil
	case v.State == taskqueue.Ended:
		return fmt.Errorf("%w: run %s has ended", fault.ErrInvalid, id)
	case request < next:
		return requestOverError(id, name, request, next)
	case request > next && v.MissingKey == "":
		return fmt.Errorf("%w: run %s has not made request %d for %q: the next one to decide is %d", fault.ErrInvalid, id, request, name, next)
	}

	s, err := ApprovalSignal(name, a)
	if err != nil {
		return err
	}

	sum := runlog.InputSum(string(s.Value), nil)
	if a.Request == 0 {
		sum = rand.Uint64()
	}
	send := func(signal string) error {
		// The ID admits one decision for each request, also before the run has taken it. No ID of a user has a space.
		m := runlog.Message{Name: signal, Value: s.Value, ID: fmt.Sprintf("%d %d %s", v.Round, request, signal), Sums: taskqueue.Sums("").Add(sum)}
		err := f.Durable.TellOrSignal(ctx, string(id), &m)
		if errors.Is(err, fault.ErrConflict) {
			return requestOverError(id, name, request, request+1)
		}
		return err
	}

	if !wakesOnlyForNumber(&v, first, request) {
		if err := send(first); err != nil || request == 1 || slices.Contains(v.Waits, first) {
			return err
		}
		if missed, err := f.hasMissedDecision(ctx, id, first, request); !missed {
			return err
		}
	}
	return send(numberedSignal(first, request))
}

// wakesOnlyForNumber reports whether a run is suspended for a request, but not for its first name: see awaitFirstNames.
func wakesOnlyForNumber(v *runlog.View, first string, request int) bool {
	return slices.Contains(v.Waits, numberedSignal(first, request)) && !slices.Contains(v.Waits, first)
}

// An owner may have sent its suspension just before it got a decision. The sender of that looks so often for the
// suspension, unless the run takes the decision.
const (
	suspensionChecks     = 40
	suspensionCheckPause = 50 * time.Millisecond
)

// hasMissedDecision reports whether a run was suspended although the decision under the first name is pending.
func (f Finder) hasMissedDecision(ctx context.Context, id record.RunID, first string, request int) (bool, error) {
	for range suspensionChecks {
		v, err := f.Durable.Inspect(ctx, string(id))
		if errors.Is(err, fault.ErrNoRun) { // it has ended, and was not retained
			return false, nil
		} else if err != nil {
			return false, fmt.Errorf("%w: the decision is stored, but may not have woken run %s: %w", fault.ErrUnknown, id, err)
		}
		if _, next := endedRequests(&v, first); next > request || v.State != taskqueue.Leased {
			return wakesOnlyForNumber(&v, first, request), nil
		}
		time.Sleep(suspensionCheckPause) // the next Inspect notices the end of ctx
	}
	return false, nil
}

func requestOverError(id record.RunID, name string, request, next int) error {
	return fault.Taken(fmt.Sprintf("request %d of run %s for %q has been decided or has ended, so this decision was not stored: "+
		`to decide the next one, add Request: %[4]d in Go, "request": %[4]d over HTTP, or --request %[4]d`, request, id, name, next))
}
