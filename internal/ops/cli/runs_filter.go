package cli

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/moments"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// runFilter holds the flags that select runs.
type runFilter struct {
	labels, events, states []string
	since, until           momentFlag
}

func (r *runFilter) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&r.labels, "label", nil, "only runs with the label `NAME=VALUE`; may be repeated, and all must match")
	f.StringArrayVar(&r.events, "event", nil, "only runs of this `event`; may be repeated")
	f.StringArrayVar(&r.states, "state", nil, "only runs in this `state`; may be repeated")
	f.Var(&r.since, "since", "only runs raised at this `time` or later: 2h, 3d, yesterday, 14:30, 2027-01-31 14:30")
	f.Var(&r.until, "until", "only runs raised before this `time`; a date means its beginning")
}

// query returns the parameters of a request for the selected runs.
func (r *runFilter) query() url.Values {
	q := url.Values{"label": r.labels, "event": r.events, "state": r.states}
	if since := r.since.String(); since != "" {
		q.Set("since", since)
	}
	if until := r.until.String(); until != "" {
		q.Set("until", until)
	}
	return q
}

// momentFlag is a flag that accepts a time or an age, in the user's zone.
type momentFlag struct{ at time.Time }

// Set implements pflag.Value.
func (m *momentFlag) Set(text string) (err error) {
	m.at, err = moments.Parse(text, time.Now())
	return err
}

// String implements pflag.Value.
func (m *momentFlag) String() string {
	if m.at.IsZero() {
		return ""
	}
	return m.at.UTC().Format(time.RFC3339Nano)
}

// Type implements pflag.Value.
func (m *momentFlag) Type() string { return "time" }

// formatRunLabels returns labels as --label takes them.
func formatRunLabels(labels map[string]string) string {
	words := slices.Sorted(maps.Keys(labels))
	for i, name := range words {
		words[i] = show.ShellQuote(name + "=" + labels[name])
	}
	return strings.Join(words, " ")
}
