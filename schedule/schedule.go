// Package schedule raises durable events periodically. The ledger raises them, so no node is a
// leader, and the node that created a schedule need not stay.
//
//	err := schedule.EveryWith(ctx, n, "nightly", "TZ=Europe/Vienna 0 3 * * *", Backup, "all", schedule.Config{})
//	err = schedule.EveryWith(ctx, n, "sync", "@every 1m", Sync, "all", schedule.Config{Overlap: schedule.Skip})
//	err = schedule.Pause(ctx, n, "nightly") // until Resume
//	all, err := schedule.List(ctx, n)
//
// # Guarantees
//
// Each due time has one run, whose ID is name@time, with the time in milliseconds since 1970. Runs
// may overlap, unless the schedule has a policy for [Overlap].
// Schedules are stored in the ledger, and survive the loss of nodes and hubs as runs do. If the
// node is alone and works [distgear.InMemory], they end with the process, and [distgear.Node.Leave]
// does not report that.
//
// A schedule advances while a node handles its event; other times count as [Missed]. The nodes that
// raise or handle durable events compute the due times, each from its host's time zone database or
// the one embedded in the program. If a node cannot compute a time or does not respond, another is
// asked.
//
// # Clock changes
//
// A schedule that names certain hours is due once for each of its times:
//
//   - A time that the clock skips is due at the first moment after the gap. If the clock jumps from
//     2:00 to 3:00, 2:30 is due at 3:00; if it jumps from 0:00 to 1:00, midnight is due at 1:00. The
//     same holds for a whole day that a zone skips. Times that coincide in this way share one run.
//   - A time that occurs twice is due at its first occurrence.
//
// A schedule with * as its hour follows the clock, as in cron: it is due in both occurrences of a
// repeated hour, and not for a skipped one.
//
// # Failures
//
// An invalid timetable fails with [distgear.ErrInvalid]. The error for an unknown name wraps both
// that and [ErrNoSchedule]. [distgear.ErrUnknown] means that the ledger has not responded. The call
// can then be repeated safely, except that a second [Run] may raise a second run.
package schedule

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// ErrNoSchedule means that no schedule of events has the given name.
var ErrNoSchedule = durable.ErrNoSchedule

// Missed is the policy for due times at which the event could not be raised, because no hub was
// running, no node could compute the times, no node handled the event, or the schedule was undeclared.
type Missed string

// The policies for missed times. CatchUp is the default.
const (
	CatchUp    Missed = ""     // one run for all missed times
	CatchUpAll Missed = "all"  // one run for each time in the last day, and one for all earlier times
	LeaveOut   Missed = "none" // no run for times that are more than a minute ago
)

// EveryWith creates a schedule that raises the durable event e with the input in, and returns once the
// schedule is stored. The name has at most 100 bytes, without slashes or spaces, and the encoded
// input at most 64 KiB. The zero [Config] selects the default policies.
//
// EveryWith replaces a schedule of the same name. A paused schedule stays paused, and one whose
// timetable is unchanged still catches up on missed times, so a program may call EveryWith each time it
// starts. The runs of the earlier schedule count for the new [Overlap] policy, and the count of skipped
// times is kept. So is a time that waits for an earlier run, unless the new policy is [Skip].
//
// A schedule stays until it is removed. If the nodes that handle e have created it as they started, and
// their successors do not, it starts nothing until it is created again or resumed. It is then
// [Info.Undeclared], and fails distgear doctor. A call counts as part of the start within ten seconds
// of Join, unless ctx is that of a handler, an action, a task or an HTTP request. Any other call makes
// the schedule one that needs no declaration.
//
// Two declared schedules with the same event, input, key and labels count as one that was renamed,
// unless some node declares both. A time that both have gets one run.
//
// The timetable, when, is one of:
//
//   - a cron expression of five fields, such as "30 9 * * mon-fri";
//   - @hourly, @daily, @weekly, @monthly or @yearly;
//   - @every and a duration of at least a second, in whole milliseconds.
//
// Times are in UTC unless a prefix such as "TZ=Europe/Vienna " names a zone. A timetable that is
// never due, such as the 31st of February, is refused.
//
// As in cron, if both the day of the month and the day of the week are restricted, a day need match
// only one of them, and a field that contains a * counts as unrestricted:
//
//	0 0 13 * fri     every 13th, and every Friday
//	0 0 */2 * mon    Mondays that are odd days of the month
func EveryWith[In, Out any](ctx context.Context, n *distgear.Node, name, when string, e *distgear.Event[In, Out], in In, cfg Config) error {
	if !e.Durable {
		return fmt.Errorf("%w: schedule %q: event %s is not durable", distgear.ErrInvalid, name, e.Name)
	}
	b, err := codec.Append(nil, in)
	if err != nil {
		return fmt.Errorf("%w: input of %s: %w", distgear.ErrInvalid, e.Name, err)
	}

	s := &durable.Schedule{Name: name, Text: when, Kind: e.Name, Skip: cfg.Missed == LeaveOut, All: cfg.Missed == CatchUpAll, Options: cfg.Options}
	s.Sums = nodeapi.PlainSums(b, in)
	s.Input = codec.MarkUntyped(b, in, distgear.MaxPayload)
	s.Overlap, s.Faults = cfg.parse()
	return durable.ClientOf(nodeapi.Of(n)).SetSchedule(ctx, s)
}

// Remove deletes a schedule, but not its runs. It returns [ErrNoSchedule] if there is none of that
// name.
func Remove(ctx context.Context, n *distgear.Node, name string) error {
	return durable.ClientOf(nodeapi.Of(n)).DeleteSchedule(ctx, name)
}

// Pause makes a schedule skip its due times until [Resume], also one that waits for an earlier run.
// It returns [ErrNoSchedule] if there is none of that name.
func Pause(ctx context.Context, n *distgear.Node, name string) error {
	return durable.ClientOf(nodeapi.Of(n)).PauseSchedule(ctx, name, true)
}

// Resume ends the pause of a schedule, without catching up on the skipped times. It also keeps a
// schedule that is [Info.Undeclared]. It returns [ErrNoSchedule] if there is none of that name.
func Resume(ctx context.Context, n *distgear.Node, name string) error {
	return durable.ClientOf(nodeapi.Of(n)).PauseSchedule(ctx, name, false)
}

// Run raises an extra run of a schedule now, even if the schedule is paused, and returns once the
// ledger has stored it. The run's ID is name@time-now, with the time in milliseconds since 1970.
// Run returns [ErrNoSchedule] if there is no schedule of that name, and [distgear.ErrConflict] while
// the schedule is blocked: see [Overlap].
func Run(ctx context.Context, n *distgear.Node, name string) (record.RunID, error) {
	id, err := durable.ClientOf(nodeapi.Of(n)).RunSchedule(ctx, name)
	return record.RunID(id), err
}

// Info describes the current state of a schedule.
type Info struct {
	Name   string          `json:"name"`
	When   string          `json:"when"`
	Event  string          `json:"event"`
	Missed Missed          `json:"missed,omitempty"`
	Paused bool            `json:"paused,omitempty"`
	Next   time.Time       `json:"next,omitzero"`   // zero while a node is being asked to compute it
	Last   time.Time       `json:"last,omitzero"`   // zero if the schedule has not been due yet
	Input  json.RawMessage `json:"input,omitempty"` // of its runs; set by Find, not by List

	Overlap   Overlap      `json:"overlap,omitempty"`
	BlockedBy record.RunID `json:"blocked_by,omitempty"` // the oldest run that has not ended; empty with Allow
	Pending   time.Time    `json:"pending,omitzero"`     // the time that waits for that run
	Skipped   uint64       `json:"skipped,omitempty"`    // how many times got no run of their own: they were blocked or missed, or ran under another name

	// Undeclared says that a program has declared the schedule, and none that runs now does: see [EveryWith].
	Undeclared bool `json:"undeclared,omitempty"`
}

// List asks the hub for all schedules, and returns them sorted by name.
func List(ctx context.Context, n *distgear.Node) ([]Info, error) {
	all, err := durable.ClientOf(nodeapi.Of(n)).Schedules(ctx, "")
	infos := make([]Info, len(all))
	for i := range all {
		infos[i] = newInfo(&all[i])
	}
	return infos, err
}

// Find returns the schedule with the given name, or [ErrNoSchedule].
func Find(ctx context.Context, n *distgear.Node, name string) (Info, error) {
	st, s, err := durable.ClientOf(nodeapi.Of(n)).FindSchedule(ctx, name)
	if err != nil {
		return Info{}, err
	}

	in := newInfo(&st)
	in.Input = codec.Show(nodeapi.Of(n).Keys.Peek(s.Val, seal.Input(s.Spec.Kind)), maxInput)
	return in, nil
}

// maxInput is the maximum size of a schedule's input, in bytes.
const maxInput = 64 << 10

func newInfo(s *proto.ScheduleState) Info {
	next, last := s.Times()
	return Info{
		Name: s.Name, When: s.Text, Event: s.Kind, Missed: Missed(s.Missed()), Paused: s.Paused, Next: next, Last: last,
		Overlap: Overlap(s.Overlap), BlockedBy: record.RunID(s.BlockedBy), Pending: s.PendingTime(), Skipped: s.Skipped,
		Undeclared: s.Undeclared,
	}
}
