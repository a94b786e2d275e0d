package journal

import (
	"encoding/binary"
	"time"
)

// outcomeNames is indexed by wire.Outcome.
var outcomeNames = [...]string{"unknown", "ok", "failed, clean", "failed, dirty", "never ran"}

// Describer formats the units of a journal, in order, as text. The zero value is ready for the first.
type Describer struct{ plans []*Plan }

// Describe returns the time of the next unit and a line for each of its records, apart from those that only serve the replay.
func (d *Describer) Describe(unit []byte) (at time.Time, lines []string, err error) {
	ns, recs, err := Parse(unit)
	for i := range recs {
		if r := &recs[i]; r.Kind != Value || !IsReplayState(r.Name) {
			lines = append(lines, d.describeRecord(r))
		}
	}
	return time.Unix(0, ns), lines, err
}

func (d *Describer) describeRecord(r *Record) string {
	line := r.Kind.String()
	switch r.Kind {
	case Planned:
		d.plans = append(d.plans, r.Shape)
		return line + " " + r.Shape.Name
	case Value:
		return line + " " + r.Name
	case Slept:
		return line + " until " + time.Unix(0, r.Until).UTC().Format(time.RFC3339)
	case Closed:
		return line + " " + outcomeNames[r.Report.Outcome]
	case Stopped, Stored:
		return line
	}

	if int(r.Plan) >= len(d.plans) {
		return line // malformed; Read reports it
	}
	if r.Kind == Adopted {
		d.plans[r.Plan] = r.Shape
	}

	p := d.plans[r.Plan]
	line += " " + p.Name
	switch r.Kind {
	case Sent, Reported, Ended, Decided, Forked, Repeated:
		if int(r.Step) < len(p.Steps) {
			line += "/" + p.Steps[r.Step].Name
		}
	}
	if r.Undo {
		line += " undo"
	}

	switch r.Kind {
	case Sent:
		line += " to " + r.Node
	case Reported, Ended:
		line += " " + outcomeNames[r.Report.Outcome]
	}
	return line
}

// StartTime returns the time of a journal's first unit, or zero if there is no valid one.
func StartTime(units [][]byte) time.Time {
	if len(units) == 0 {
		return time.Time{}
	}
	if isBundle(units[0]) {
		at, _ := binary.Varint(units[0][1:])
		return time.Unix(0, at)
	}

	at, _, err := Parse(units[0])
	if err != nil {
		return time.Time{}
	}
	return time.Unix(0, at)
}
