package runs

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// This file has the records of runs for readers that lack the key.

// addSealed completes the record of a run whose journal this node cannot open.
func addSealed(rec *record.Run, v *runlog.View) {
	placeholder := sealed.Placeholder(v.MissingKey)
	rec.Input = json.RawMessage(strconv.Quote(placeholder))

	switch state := record.RunState(v.EndState); {
	case v.State != taskqueue.Ended && slices.Contains(v.Waits, runlog.WaitDecision):
		rec.State = record.Stuck
	case state == record.RolledBack, state == record.Cancelled:
		rec.State = state
	}

	switch {
	case v.State != taskqueue.Ended:
	case v.Outcome == taskqueue.OK:
		rec.Result = rec.Input
	case v.Node != "": // its handler has reported an error
		rec.Error = placeholder
	}
}

// isStuckAt reports whether a durable run is stuck at a step. Without the key only the ledger's notes name the step.
func isStuckAt(rec *record.Run, step string) bool {
	for _, p := range rec.Plans {
		if slices.ContainsFunc(p.Steps, func(s record.Step) bool { return s.Name == step && s.State == "stuck" }) {
			return true
		}
	}

	isNote := func(e record.Entry) bool { return e.What == record.BeginStuck && e.Step == step }
	return len(rec.Plans) == 0 && rec.State == record.Stuck && slices.ContainsFunc(rec.Journal, isNote)
}

// describeNeed returns an element of record.Run.Needs.
func describeNeed(kind string, labels []string) string {
	words := []string{kind}
	keys := sealed.KeysIn(strings.Join(labels, "\n"))
	for _, label := range labels {
		if _, isKey := sealed.ParseLabel(label); !isKey {
			words = append(words, label)
		}
	}

	if len(keys) > 0 {
		words = append(words, "with", sealed.Describe(keys))
	}
	return strings.Join(words, " ")
}

// workerLabels returns the labels that a node must have for a step of this node's runs.
func (h *Host) workerLabels(s *Step) []string {
	if k := h.Keys.First(); k != nil {
		return append(slices.Clip(s.Target.Labels), k.Label())
	}
	return s.Target.Labels
}

// IsQuery reports whether a kind is one of the commands that registries send each other. None has a user's value.
func IsQuery(kind string) bool {
	return slices.Contains([]string{kindPage, kindFind, kindCancel, kindResolve, kindForget, kindRelease, kindReserve, kindAttemptEnd}, kind)
}

// WithholdValues returns the answer to a query without the values and errors of runs, for a node that lacks a key.
// The answers to other kinds of commands stay as they are.
func WithholdValues(kind string, answer []byte, id sealed.KeyID) ([]byte, error) {
	var page runsPage
	var whole any
	switch kind {
	case kindPage:
		whole = &page
	case kindFind:
		page.Runs = make([]record.Run, 1)
		whole = &page.Runs[0]
	default:
		return answer, nil
	}

	if err := json.Unmarshal(answer, whole); err != nil {
		return nil, err
	}
	for i := range page.Runs {
		page.Runs[i] = withoutValues(&page.Runs[i], sealed.Placeholder(id))
	}
	return json.Marshal(whole)
}

// withoutValues copies the fields of a record that have no values, so that a new field is withheld by default.
func withoutValues(rec *record.Run, placeholder string) record.Run {
	hideText := func(text string) string {
		if text == "" {
			return ""
		}
		return placeholder
	}
	hide := func(value json.RawMessage) json.RawMessage {
		if len(value) == 0 {
			return nil
		}
		return json.RawMessage(strconv.Quote(placeholder))
	}

	bare := record.Run{
		ID: rec.ID, Event: rec.Event, Node: rec.Node, State: rec.State, Version: rec.Version, Started: rec.Started, Ended: rec.Ended,
		Durable: rec.Durable, Round: rec.Round, Labels: rec.Labels, Waits: rec.Waits, Needs: rec.Needs, Until: rec.Until,
		Input: hide(rec.Input), Result: hide(rec.Result), Status: hide(rec.Status), Error: hideText(rec.Error),
	}
	for _, p := range rec.Plans {
		steps := make([]record.Step, len(p.Steps))
		for i := range p.Steps {
			s := &p.Steps[i]
			steps[i] = record.Step{
				Name: s.Name, Kind: s.Kind, Target: s.Target, After: s.After, State: s.State, Node: s.Node, Attempt: s.Attempt,
				UndoAttempt: s.UndoAttempt, Late: s.Late, Started: s.Started, Ended: s.Ended, Error: hideText(s.Error),
			}
		}
		bare.Plans = append(bare.Plans, record.Plan{Name: p.Name, Rollback: p.Rollback, Steps: steps})
	}
	return bare
}
