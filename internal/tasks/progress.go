package tasks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/transport/wire"
)

// progressPrefix begins the element of a report's error chain that carries the attempt's progress.
// Older nodes take it for an error that nothing matches, and ignore it in a report that is OK.
const progressPrefix = "distgear progress:"

// withProgress adds the final progress of an attempt to its report. A separate message could be
// lost, or be handled after the report.
func withProgress(rep wire.Report, done, total int64) wire.Report {
	var e wire.Error
	if rep.Error != nil {
		e = *rep.Error
	}

	e.Chain = append(slices.Clip(e.Chain), fmt.Sprintf("%s%d/%d", progressPrefix, done, total))
	rep.Error = &e
	return rep
}

// takeProgress removes and returns what withProgress has added to a report, if anything.
func takeProgress(rep *wire.Report) (done, total int64, ok bool) {
	if rep.Error == nil || len(rep.Error.Chain) == 0 {
		return 0, 0, false
	}

	last := len(rep.Error.Chain) - 1
	text, ok := strings.CutPrefix(rep.Error.Chain[last], progressPrefix)
	if !ok {
		return 0, 0, false
	}
	if _, err := fmt.Sscanf(text, "%d/%d", &done, &total); err != nil {
		return 0, 0, false
	}

	if rep.Outcome == wire.OK {
		rep.Error = nil
	} else {
		rep.Error.Chain = rep.Error.Chain[:last]
	}
	return done, total, true
}
