package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Why a figure is missing.
const (
	notMeasured = "not measured"
	trialFailed = "the trial failed"
)

// A quantity is a figure with its unit, or the reason why there is none.
type quantity struct {
	value   float64
	unit    string
	missing string
	rounds  []float64 // of which value is the median; nil if the spread is not shown
}

// nanoseconds has the length of each unit of time.
var nanoseconds = map[string]float64{"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}

// String returns the figure with two significant digits, and a time in the unit that suits it. The
// lowest and highest of several rounds follow in parentheses, in the same unit.
func (q quantity) String() string {
	if q.missing != "" {
		return q.missing
	}

	scale, suffix := q.scale()
	format := func(v float64) string {
		text := formatNumber(v * scale)
		if q.unit != "" && v != 0 && len(text) == 1 { // a figure without a unit may be an exact count
			text += ".0"
		}
		return text
	}

	text := format(q.value) + suffix
	if len(q.rounds) > 1 {
		text += " (" + format(slices.Min(q.rounds)) + "–" + format(slices.Max(q.rounds)) + ")"
	}
	return text
}

// scale returns the factor that converts the figure to the unit in which it is written, and that unit's suffix.
func (q quantity) scale() (factor float64, suffix string) {
	switch q.unit {
	case "":
		return 1, ""
	case "1/s":
		return 1, "/s"
	}

	// The figure is rounded first, so that 999 µs become 1.0 ms.
	ns := roundToTwoDigits(q.value * nanoseconds[q.unit])
	for _, unit := range []string{"s", "ms", "µs", "ns"} {
		if ns >= nanoseconds[unit] {
			return nanoseconds[q.unit] / nanoseconds[unit], " " + unit
		}
	}
	return 1, " " + q.unit
}

func roundToTwoDigits(v float64) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 1, 64), 64) // it parses what it has formatted
	return rounded
}

// formatNumber returns v with up to two significant digits, and with blanks between thousands.
func formatNumber(v float64) string {
	text := strconv.FormatFloat(roundToTwoDigits(math.Abs(v)), 'f', -1, 64)
	if !strings.Contains(text, ".") {
		for i := len(text) - 3; i > 0; i -= 3 {
			text = text[:i] + " " + text[i:]
		}
	}

	if v < 0 {
		return "−" + text
	}
	return text
}

// tolerance is the factor below which two figures count as equal.
const tolerance = 1.05

// A comparison says how DistGear's figure relates to a rival's.
type comparison struct {
	text   string  // such as "2.8 × faster"
	factor float64 // the greater figure divided by the smaller; 0 if they cannot be compared
	worse  bool
}

// compare describes a quotient, DistGear's figure divided by the rival's. The unit decides whether
// more is better, so a unit that does not is an error.
func compare(quotient float64, unit string) (comparison, error) {
	worse, better, moreIsBetter := "slower", "faster", false
	switch {
	case unit == "1/s":
		moreIsBetter = true
	case unit == "B", unit == "MiB":
		worse, better = "larger", "smaller"
	case nanoseconds[unit] == 0:
		return comparison{}, fmt.Errorf("it is not known whether more is better in the unit %q", unit)
	}

	if math.IsNaN(quotient) || math.IsInf(quotient, 0) || quotient <= 0 {
		return comparison{text: "–"}, nil // one of the figures is zero
	}
	factor := max(quotient, 1/quotient)
	if factor < tolerance {
		return comparison{text: "equal", factor: factor}, nil
	}

	times := strconv.FormatFloat(factor, 'f', 1, 64)
	if factor >= 9.95 {
		times = formatNumber(factor)
	}
	if (quotient > 1) == moreIsBetter {
		return comparison{text: times + " × " + better, factor: factor}, nil
	}
	return comparison{text: times + " × " + worse, factor: factor, worse: true}, nil
}
