// Package progress shows how far a program run has come, and how busy its machines are.
//
//	screen := progress.NewScreen(os.Stderr)
//	defer screen.Close()
//	screen.Show(snapshot) // about once a second
//
// # Guarantees
//
// No text of a Snapshot reaches a terminal with control characters. A percentage or a remaining
// time appears only for a pool whose end is known.
//
// # Failures
//
// A Screen that cannot draw stays silent: no run depends on it.
package progress

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/distgear/distgear/internal/ledger/status"
)

const (
	mostPoolLines    = 3
	mostMachineLines = 2
	barWidth         = 12 // columns
)

// Snapshot is the progress of a run at one moment. Its JSON travels between releases, so fields are only added.
type Snapshot struct {
	Pools    []status.Pool    `json:"pools,omitempty"`    // the most telling first
	Machines []status.Machine `json:"machines,omitempty"` // home's first
}

// Summary returns a few words on the first pool, or "" if there is none.
func (s Snapshot) Summary() string {
	if len(s.Pools) == 0 {
		return ""
	}

	p := s.Pools[0]
	if p.Final && p.Left > 0 {
		return fmt.Sprintf("%s done, %s left", formatCount(p.Done), formatCount(p.Left))
	}
	if p.Rate > 0 {
		return fmt.Sprintf("%s done, %s", formatCount(p.Done), formatRate(p.Rate))
	}
	return formatCount(p.Done) + " done"
}

// Lines returns at most five lines of plain text, on the first pools and on the machines. None is wider than
// width columns. A width of zero means no limit.
func (s Snapshot) Lines(width int) (lines []string) {
	if width <= 0 {
		width = math.MaxInt
	}

	for _, p := range s.Pools[:min(len(s.Pools), mostPoolLines)] {
		lines = append(lines, poolLine(p, width))
	}
	lines = append(lines, machineLines(s.Machines, width)...)

	for i := range lines {
		lines[i] = fit(lines[i], width)
	}
	return lines
}

// Describe returns the figures of a pool in words.
func Describe(p status.Pool) string {
	unit := p.Unit
	if p.Done == 1 {
		unit = strings.TrimSuffix(unit, "s")
	}
	text := formatCount(p.Done) + " " + unit + " done"
	if p.Rate > 0 {
		text += ", " + formatRate(p.Rate)
	}

	switch {
	case p.Left == 0:
		return text
	case !p.Final:
		return text + ", at least " + formatCount(p.Left) + " left"
	case p.Rate <= 0 || p.Unit != status.Tasks: // goroutines share the processors, so many end together
		return text + ", " + formatCount(p.Left) + " left"
	}
	return text + ", " + formatCount(p.Left) + " left, about " + formatSeconds(float64(p.Left)/p.Rate)
}

// poolLine gives up the name, then the bar, and then the last figures until the line fits.
func poolLine(p status.Pool, width int) string {
	bar, figures := "", Describe(p)
	if p.Final && p.Done > 0 {
		percent := int(100 * float64(p.Done) / (float64(p.Done) + float64(p.Left)))
		filled := percent * barWidth / 100
		bar = fmt.Sprintf("[%s%s] %d%%  ", strings.Repeat("#", filled), strings.Repeat("-", barWidth-filled), percent)
	}

	// "the function literal in example.com/a/b.F" is too long for a line that has the place anyway.
	name := p.Name[strings.LastIndexAny(p.Name, " /")+1:]
	for _, head := range []string{p.Place + " " + name + "  " + bar, p.Place + "  " + bar} {
		if columns(head+figures) <= width {
			return head + figures
		}
	}
	for columns(p.Place+"  "+figures) > width && strings.Contains(figures, ", ") {
		figures = figures[:strings.LastIndex(figures, ", ")]
	}
	return p.Place + "  " + figures
}

// machineLines lists the machines, or sums them up if they are too many.
func machineLines(machines []status.Machine, width int) (lines []string) {
	for i, m := range machines {
		switch cell, last := m.Name+" "+describeLoad(m), len(lines)-1; {
		case i == 0:
			lines = append(lines, "CPU  "+cell)
		case columns(lines[last]+" | "+cell) <= width:
			lines[last] += " | " + cell
		default:
			lines = append(lines, "     "+cell)
		}
	}
	if len(lines) <= mostMachineLines {
		return lines
	}

	all, idlest, gone := status.Machine{Processes: 1}, machines[0], 0
	for _, m := range machines {
		all.CPU += m.CPU
		all.Processors += m.Processors
		if m.Processes == 0 {
			gone++
		} else if m.CPU*float64(idlest.Processors) < idlest.CPU*float64(m.Processors) {
			idlest = m
		}
	}
	sum := fmt.Sprintf("CPU  %d machines %s", len(machines)-gone, describeLoad(all))
	if gone > 0 {
		sum += fmt.Sprintf(" | %d gone", gone)
	}
	return []string{sum, "     least busy: " + idlest.Name + " " + describeLoad(idlest)}
}

func describeLoad(m status.Machine) string {
	switch {
	case m.Processes == 0:
		return "gone"
	case m.Processors == 0:
		return "joining"
	}
	return fmt.Sprintf("%.0f%% of %d", min(100*m.CPU/float64(m.Processors), 100), m.Processors)
}

func formatCount(n uint64) string {
	text := strconv.FormatUint(n, 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func formatRate(perSecond float64) string {
	switch {
	case perSecond >= 10:
		return formatCount(uint64(math.Round(perSecond))) + "/s"
	case perSecond >= 1:
		return fmt.Sprintf("%.1f/s", perSecond)
	case perSecond*60 >= 1:
		return fmt.Sprintf("%.1f/min", perSecond*60)
	}
	return fmt.Sprintf("%.1f/h", perSecond*3600)
}

func formatSeconds(seconds float64) string {
	switch {
	case seconds < 90:
		return fmt.Sprintf("%.0f s", math.Ceil(seconds))
	case seconds < 90*60:
		return fmt.Sprintf("%.0f min", seconds/60)
	}
	return fmt.Sprintf("%.1f h", seconds/3600)
}

// fit cuts a line to a width, and replaces the characters that a terminal would obey.
func fit(line string, width int) string {
	return strings.Map(func(r rune) rune {
		if width -= columnsOfRune(r); width < 0 {
			return -1
		}
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, line)
}

func columns(text string) (n int) {
	for _, r := range text {
		n += columnsOfRune(r)
	}
	return n
}

// columnsOfRune returns an upper bound. Terminals disagree on the exact widths, and a short line does no harm.
func columnsOfRune(r rune) int {
	const firstWide = 0x1100
	if r >= firstWide {
		return 2
	}
	return 1
}
