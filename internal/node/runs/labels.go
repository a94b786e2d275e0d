package runs

import (
	"cmp"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// Label sets a valid label of a durable run, or removes it if value is empty.
//
// The journal has each change, so that a handler that is called again does not set an earlier value. The
// change reaches the ledger before its record. If the node dies in between, the next owner makes it again.
func (r *Run) Label(name, value string) error {
	r.mu.Lock()
	err := r.durable.setLabel(name, value)
	r.mu.Unlock()
	return cmp.Or(r.durable.cancelIfStopped(), err)
}

func (ds *durableState) setLabel(name, value string) error {
	if ds.stopErr != nil || ds.released {
		return ds.stopErr
	}
	if last, called := ds.labelCalls[name]; called && last == value {
		return nil
	}

	ds.notifyProgress()
	if !ds.past.ReplayLabel(name, value) {
		if err := ds.changeLabel(name, value); err != nil {
			return err
		}
		ds.flush(time.Now())
	}

	if ds.labelCalls == nil {
		ds.labelCalls = map[string]string{}
	}
	ds.labelCalls[name] = value
	return nil
}

// changeLabel sends the change of a label to the ledger, and records it. The caller flushes.
func (ds *durableState) changeLabel(name, value string) error {
	change := name + "=" + value
	labels := runlog.ChangeLabels(ds.Labels, change)
	if n := runlog.CountLabels(labels); n > runlog.MaxLabels && n > runlog.CountLabels(ds.Labels) {
		return fmt.Errorf("%w: Label: %q is one more than the %d that run %s may have", fault.ErrInvalid, name, runlog.MaxLabels, ds.run.id)
	}

	if ledger, ok := ds.Journal.(journal.Labeler); ok && labels != ds.Labels {
		ds.flush(time.Now()) // the results from which the label may follow go first
		ledger.ChangeLabels(change)
	}
	ds.Labels = labels
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: journal.LabelValue + name, Input: []byte(value)})
	return nil
}

// catchUpLabels is the part of catchUp for labels. A handler that has changed may have set a label less often than its
// predecessor, so that its latest call was taken for a replay.
func (ds *durableState) catchUpLabels() {
	for name, value := range ds.labelCalls {
		if ds.past.HasLabelChanges(name) && runlog.ChangeLabels(ds.Labels, name+"="+value) != ds.Labels {
			_ = ds.changeLabel(name, value) // no call is left to get the error for one label too many
		}
	}
}
