package main

import (
	"fmt"
	"math"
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
}

// nanoseconds has the length of each unit of time.
var nanoseconds = map[string]float64{"ns": 1, "µs": 1e3, "ms": 1e6, "s": 1e9}

// String returns the figure with three significant digits, and a time in the unit that suits it.
func (q quantity) String() string {
	switch {
	case q.missing != "":
		return q.missing
	case q.unit == "1/s":
		return formatNumber(q.value) + "/s"
	case nanoseconds[q.unit] != 0:
		ns := roundToThreeDigits(q.value * nanoseconds[q.unit])
		for _, unit := range []string{"s", "ms", "µs", "ns"} {
			if ns >= nanoseconds[unit] {
				return formatNumber(ns/nanoseconds[unit]) + " " + unit
			}
		}
	}
	return strings.TrimSpace(formatNumber(q.value) + " " + q.unit)
}

func roundToThreeDigits(v float64) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'e', 2, 64), 64) // it parses what it has formatted
	return rounded
}

// formatNumber returns v with up to three significant digits, and with blanks between thousands.
func formatNumber(v float64) string {
	text := strconv.FormatFloat(roundToThreeDigits(math.Abs(v)), 'f', -1, 64)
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
		times = formatNumber(math.Round(factor))
	}
	if (quotient > 1) == moreIsBetter {
		return comparison{text: times + " × " + better, factor: factor}, nil
	}
	return comparison{text: times + " × " + worse, factor: factor, worse: true}, nil
}
