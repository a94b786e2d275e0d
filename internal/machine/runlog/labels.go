package runlog

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/binenc"
)

// The labels of a run are one string: lines "name=value", sorted by name. A name has no equals sign, and
// neither part has a newline, so nothing is escaped. As a change of other labels, a line without a value
// removes its name.

// The limits of labels.
const (
	MaxLabels     = 16  // of one run
	MaxLabelName  = 64  // bytes
	MaxLabelValue = 256 // bytes
)

// ScheduleLabel is the name of the label that the runs of a schedule have. Its value is the schedule's name.
const ScheduleLabel = "schedule"

// A run has the label UntakenLabel, with the value UntakenValue, while it has ended with signals that it has not taken
// and that no operator has acknowledged.
const (
	UntakenLabel = "distgear:signals"
	UntakenValue = "untaken"
)

// CheckLabel returns the faults of a label. The value may be empty.
func CheckLabel(name, value string) error {
	var faults []error
	switch {
	case len(name) > MaxLabelName: // the message must not quote it
		return fmt.Errorf("a name has %d bytes, and %d are allowed", len(name), MaxLabelName)
	case name == "":
		faults = append(faults, errors.New("a name is empty"))
	case strings.Contains(name, "="), strings.TrimSpace(name) != name, !isOneLine(name):
		faults = append(faults, fmt.Errorf("the name %q must be UTF-8 without \"=\", control characters and blanks at its ends", name))
	}

	switch {
	case len(value) > MaxLabelValue:
		faults = append(faults, fmt.Errorf("the value of %q has %d bytes, and %d are allowed", name, len(value), MaxLabelValue))
	case !isOneLine(value):
		faults = append(faults, fmt.Errorf("the value of %q must be UTF-8 without control characters", name))
	}
	return errors.Join(faults...)
}

func isOneLine(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// EachLabel yields the lines of labels.
func EachLabel(labels string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for rest := labels; rest != ""; {
			line, after, _ := strings.Cut(rest, "\n")
			if rest = after; !yield(line) {
				return
			}
		}
	}
}

// CountLabels returns the number of labels.
func CountLabels(labels string) int {
	if labels == "" {
		return 0
	}
	return 1 + strings.Count(labels, "\n")
}

// ParseLabels returns labels by their names, or nil if there are none.
func ParseLabels(labels string) map[string]string {
	if labels == "" {
		return nil
	}

	byName := map[string]string{}
	for line := range EachLabel(labels) {
		name, value, _ := strings.Cut(line, "=")
		byName[name] = value
	}
	return byName
}

// JoinLabels is the inverse of ParseLabels.
func JoinLabels(byName map[string]string) string {
	lines := slices.Sorted(maps.Keys(byName))
	for i, name := range lines {
		lines[i] = name + "=" + byName[name]
	}
	return strings.Join(lines, "\n")
}

// ChangeLabels returns labels with changes applied.
func ChangeLabels(labels, changes string) string {
	if changes == "" {
		return labels
	}

	byName := ParseLabels(changes)
	for line := range EachLabel(labels) {
		name, value, _ := strings.Cut(line, "=")
		if _, changed := byName[name]; !changed {
			byName[name] = value
		}
	}
	maps.DeleteFunc(byName, func(_, value string) bool { return value == "" })
	return JoinLabels(byName)
}

// HasLabels reports whether labels has each of wanted. It does not allocate.
func HasLabels(labels, wanted string) bool {
	// Both are in the same order, so one pass does it.
	next, rest, _ := strings.Cut(wanted, "\n")
	for line := range EachLabel(labels) {
		if line == next {
			next, rest, _ = strings.Cut(rest, "\n")
		}
	}
	return next == ""
}

// Labels returns the run's labels.
func (r *Run) Labels() string {
	if r.extra == nil {
		return ""
	}
	return r.extra.labels
}

// SetLabels replaces the run's labels.
func (r *Run) SetLabels(labels string) {
	if labels != "" || r.extra != nil {
		r.ensureExtra().labels = labels
	}
}

// AppendLabelsField appends labels, if there are any, to the extension of a run, a lease or a view.
func AppendLabelsField(extension []byte, labels string) []byte {
	if labels == "" {
		return extension
	}
	return binenc.AppendField(extension, tagLabels, labels)
}

// LabelsField is the inverse of AppendLabelsField.
func LabelsField(extension []byte) string {
	labels, _ := binenc.Field(extension, tagLabels)
	return string(labels)
}
