package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// An origin says how a row of bench, or a file of text, was measured.
type origin struct {
	commit string
	rounds int
}

func (o origin) String() string {
	rounds := fmt.Sprintf("%d rounds", o.rounds)
	if o.rounds == 1 {
		rounds = "1 round"
	}
	return "commit " + cmp.Or(o.commit, "unknown") + ", " + rounds
}

// originOf returns the origin of a row or a file. It reports false if the results lack that.
func (r *results) originOf(name string) (origin, bool) {
	if figures, isFile := r.texts[name]; isFile {
		return origin{r.commits[name], 1}, len(figures) > 0
	}

	if table, isFile := r.tables[name]; isFile {
		return origin{r.commits[name], 1}, table != ""
	}

	i := slices.IndexFunc(r.Rows, func(b benchRow) bool { return b.Name == name })
	if i < 0 {
		return origin{}, false
	}

	// A side that has failed has no trials, so the others tell the number of rounds.
	o := origin{commit: r.commits[name]}
	for _, trials := range r.Rows[i].Lines[0].Trials {
		o.rounds = max(o.rounds, len(trials))
	}
	return o, o.rounds > 0
}

// noteUse records that the page shows a figure of a file, or of some sides of a row.
func (p *page) noteUse(name string, sides ...string) {
	p.needs.add(name, sides...)
	if !slices.Contains(p.used, name) {
		p.used = append(p.used, name)
	}
}

// origins returns the line that states the commits and rounds of the figures since its last call.
// The most frequent origin comes first, and the others name their rows.
func (p *page) origins() string {
	var all []origin
	names := map[origin][]string{}
	for _, name := range p.used {
		o, measured := p.results.originOf(name)
		if !measured {
			continue
		}
		if names[o] == nil {
			all = append(all, o)
		}
		names[o] = append(names[o], "`"+name+"`")
	}
	p.used = nil
	if len(all) == 0 {
		return "*Not measured.*"
	}

	slices.SortStableFunc(all, func(a, b origin) int { return len(names[b]) - len(names[a]) })
	text := "Measured at " + all[0].String()
	for _, o := range all[1:] {
		text += "; " + strings.Join(names[o], ", ") + " at " + o.String()
	}
	return "*" + text + ".*"
}
