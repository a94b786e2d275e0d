package executor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/tasks"
)

// TaskOption is an option of a task: [ID], [Delay], [Priority], [Key], [Deadline], [Labels],
// [Retain] or [Batch]. [Ahead], [Ordered] and [Bar] apply only to [Map], and [Missed] only to
// [Every].
type TaskOption interface{ set(*options) }

type (
	// ID names a task, in at most 200 bytes without blanks. A task without an ID cannot be found
	// with [Find], and is forgotten when it ends.
	//
	// Submitting a known ID again creates no new task: the future ends as the existing task does. If the
	// action, the input or the [Key] differs, or the submission names another [Batch], the error is
	// [distgear.ErrConflict]. An ID is known until the [Retain] of its task is over.
	ID string

	// Delay is how long a task waits before it may start.
	Delay time.Duration

	// Priority orders tasks: higher ones start first. The range is -128 to 127, the default 0.
	Priority int

	// Key groups tasks, for example by tenant. Keys take turns, and [Config] can limit each of
	// them. A key has at most 200 bytes.
	Key string

	// Deadline is the latest time at which a task may start. A task that has not started by then
	// never runs, and ends with [distgear.ErrQueueTimeout].
	Deadline time.Time

	// Labels restricts a task to workers whose node has all of these labels, each "key=value".
	Labels []string

	// Retain is how long the result of a task with an [ID] is kept. It overrides Config.Retain,
	// but not Config.RetainFailed.
	Retain time.Duration

	// Batch adds a task to a named group that [Executor.AwaitBatch] can wait for. The name has at
	// most 200 bytes.
	Batch string

	// Ahead limits the tasks that [Map] has submitted but not yet yielded; zero means 1000.
	Ahead int

	// Ordered makes [Map] yield its results in the order of the inputs.
	Ordered bool
)

// options collects the TaskOptions of one call, and their faults.
type options struct {
	spec      tasks.Spec
	id        string
	ahead     int
	ordered   bool
	bar       *Bar
	mapOnly   bool // Ahead, Ordered or Bar was given
	missed    Missed
	overlap   taskqueue.Overlap
	everyOnly bool // Missed or Overlap was given
	faults    []error
}

// faultIf records a fault if bad is true, and returns bad.
func (o *options) faultIf(bad bool, format string, args ...any) bool {
	if bad {
		o.faults = append(o.faults, fmt.Errorf(format, args...))
	}
	return bad
}

// longestDelay is the longest delay that the ledger can store: 100 years.
const longestDelay = 100 * 366 * 24 * time.Hour

// maxText bounds IDs, keys and batches, in bytes.
const maxText = 200

func (d ID) set(o *options) {
	s := string(d)
	if err := ids.Check("ID", s, maxText, ""); err != nil {
		o.faults = append(o.faults, err)
	}
	o.id = s
}

func (d Delay) set(o *options) {
	if err := durations.Check("Delay", time.Duration(d), longestDelay); err != nil {
		o.faults = append(o.faults, err)
	}
	o.spec.NotBefore = durations.Millis(time.Duration(d))
}

func (p Priority) set(o *options) {
	o.faultIf(p < -128 || p > 127, "Priority %d: want -128 to 127", int(p))
	o.spec.Priority = int8(p)
}

func (k Key) set(o *options) {
	o.faultIf(len(k) > maxText, "Key: at most %d bytes", maxText)
	o.spec.Key = string(k)
}

func (d Deadline) set(o *options) {
	left := time.Until(time.Time(d))
	o.faultIf(left <= 0, "Deadline %v is past", time.Time(d))
	o.spec.Deadline = durations.Millis(left)
}

func (l Labels) set(o *options) {
	ls := slices.Sorted(slices.Values(l))
	for _, s := range ls {
		k, _, ok := strings.Cut(s, "=")
		o.faultIf(!ok || k == "" || strings.ContainsAny(s, "\n"), "label %q: want key=value", s)
	}
	o.spec.Labels = strings.Join(slices.Compact(ls), "\n")
}

func (d Retain) set(o *options) {
	o.faultIf(d < 0, "Retain %v is negative", time.Duration(d))
	o.spec.Retain = durations.Millis(time.Duration(d))
}

// fixedTimeout is the option by which Named.Timeout holds at any worker.
type fixedTimeout struct{}

func (fixedTimeout) set(o *options) { o.spec.FixedTimeout = true }

func (b Batch) set(o *options) {
	o.faultIf(len(b) > maxText, "Batch: at most %d bytes", maxText)
	o.spec.Batch = string(b)
}

func (n Ahead) set(o *options) {
	o.faultIf(n < 0, "Ahead %d is negative", int(n))
	o.ahead, o.mapOnly = int(n), true
}

func (b Ordered) set(o *options) { o.ordered, o.mapOnly = bool(b), true }

// parseOptions applies opts to a copy of base, and validates them for Map or for Submit.
func parseOptions(base *tasks.Spec, opts []TaskOption, forMap bool) (*options, error) {
	o := &options{spec: *base}
	for _, opt := range opts {
		if !o.faultIf(opt == nil, "an option is nil") {
			opt.set(o)
		}
	}

	o.faultIf(o.mapOnly && !forMap, "Ahead, Ordered and Bar are for Map")
	o.faultIf(forMap && o.id != "", "an ID is for one task")
	o.faultIf(o.everyOnly, "Missed and Overlap are for Every")
	if len(o.faults) > 0 {
		return nil, fmt.Errorf("%w: task of %s: %w", distgear.ErrInvalid, base.Kind, errors.Join(o.faults...))
	}
	return o, nil
}
