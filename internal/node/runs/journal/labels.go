package journal

// LabelValue is the prefix for the name of a Value record with a label that the handler has set.
const LabelValue = "label "

// A Labeler is a Journal whose run has labels.
type Labeler interface {
	// ChangeLabels changes the run's labels as runlog.ChangeLabels does, before any later entry is stored.
	ChangeLabels(changes string)
}

// ReplayLabel consumes the next recorded change of a label, and reports whether it stands for this one. It
// does unless it is the last and has another value: the handler has changed then, and its value counts.
func (h *History) ReplayLabel(name, value string) bool {
	recorded, ok := h.Value(LabelValue + name)
	return ok && (string(recorded) == value || h.HasLabelChanges(name))
}

// HasLabelChanges reports whether recorded changes of a label are left.
func (h *History) HasLabelChanges(name string) bool { return len(h.values[LabelValue+name]) > 0 }
