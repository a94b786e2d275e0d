package distgear

import (
	"fmt"

	"github.com/distgear/distgear/internal/machine/runlog"
)

type labelOption struct{ name, value string }

// Label gives a durable run a label, by which [Node.SearchRuns] finds it. The option may be repeated, for up
// to 16 names. A name has at most 64 bytes and no "=", a value at most 256 bytes. Both are UTF-8 without
// control characters. An empty value sets no label.
//
// Children and forks begin with the labels of their run. A raise of an [ID] that exists does not change
// that run's labels. The runs of a schedule have the label "schedule", with its name.
func Label(name, value string) RaiseOption { return labelOption{name, value} }

func (l labelOption) apply(o *raiseOptions) {
	if err := runlog.CheckLabel(l.name, l.value); err != nil {
		o.faults = append(o.faults, fmt.Errorf("option Label: %w", err))
		return
	}

	// An empty value stays in the list, where it removes a label that a fork would inherit.
	labels := runlog.ParseLabels(o.raising.Labels)
	if labels == nil {
		labels = map[string]string{}
	}
	if labels[l.name] = l.value; len(labels) > runlog.MaxLabels {
		o.faults = append(o.faults, fmt.Errorf("option Label: %q is one more than the %d that are allowed", l.name, runlog.MaxLabels))
		return
	}
	o.raising.Labels, o.workflow = runlog.JoinLabels(labels), "Label"
}

// Label sets a label of a durable run, or removes it if value is empty. Children that begin later inherit
// the change. For the limits of [Label], and in a run that is not durable, it returns [ErrInvalid].
//
// Label does not wait: the change is stored before whatever the run does next. When the handler is called
// again, the calls that it repeats change nothing.
func (r *Run) Label(name, value string) error {
	if err := runlog.CheckLabel(name, value); err != nil {
		return fmt.Errorf("%w: Label: %w", ErrInvalid, err)
	}
	if !r.inner.Durable() {
		return fmt.Errorf("%w: Label: run %s is not durable: only those have labels", ErrInvalid, r.ID())
	}

	return r.inner.Label(name, value)
}
