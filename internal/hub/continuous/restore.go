package continuous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// A Backup is a store that has been opened for reading. A Follower may write to it meanwhile.
type Backup struct {
	Cluster string

	histories []*history
	latest    string // the one that was begun last
}

// Open lists the files of a store.
func Open(ctx context.Context, s Store) (*Backup, error) {
	f := newFiles(s)
	m, err := f.readMarker(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := f.listHistories(ctx, m)
	if err != nil {
		return nil, err
	}

	b := &Backup{Cluster: m.Cluster, latest: m.Latest}
	for _, id := range ids {
		h, err := f.loadHistory(ctx, id)
		if err != nil {
			return nil, err
		}
		b.histories = append(b.histories, h)
	}
	return b, nil
}

// A Span is the moments that one history can restore.
type Span struct {
	History      string
	From, To     time.Time
	First, Last  uint64 // the least and the greatest record with which a restored log can end
	fromNs, toNs int64
	history      *history
}

func (s Span) String() string {
	return fmt.Sprintf("history %s: from %s to %s, records %d to %d", s.History, printable(s.fromNs), printable(s.toNs), s.First, s.Last)
}

func printable(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }

// Spans returns the spans of the histories that can restore anything, the oldest first.
func (b *Backup) Spans() (spans []Span) {
	for _, h := range b.histories {
		if points := h.usablePoints(); len(points) > 0 {
			last, through := h.end()
			from, to := points[0].time, max(through, points[len(points)-1].time)
			if h.head.FellTo != 0 {
				to = h.lastTimeBefore(h.head.FellTo)
			}
			spans = append(spans, Span{h.id, time.Unix(0, from).UTC(), time.Unix(0, to).UTC(), points[0].record, last, from, to, h})
		}
	}
	return spans
}

// lastTimeBefore returns the latest time of a segment that is not after limit, or 0. If a clock has fallen to limit, it
// may have leapt ahead right after that segment.
func (h *history) lastTimeBefore(limit int64) (last int64) {
	for _, s := range h.segments {
		if s.time <= limit {
			last = max(last, s.time)
		}
	}
	return last
}

// A Target says what to restore. The zero value means the last moment.
type Target struct {
	At      time.Time // the state at this moment
	Before  uint64    // the state just before this record
	History string    // needed only if several have the target
}

func (t Target) isLatest() bool { return t.At.IsZero() && t.Before == 0 }

// A Selection is the records and values that restore one moment.
type Selection struct {
	History string
	Last    uint64
	Moment  time.Time // if it is zero, Read sets it

	history *history
	first   uint64
	values  map[string]bool // their files
}

// Select finds the files for a target. If it or a method of the Selection fails because one is missing or damaged, the
// error names the file and the last moment before it that can be restored.
func (b *Backup) Select(ctx context.Context, t Target) (*Selection, error) {
	span, err := b.findSpan(t)
	if err != nil {
		return nil, err
	}

	h := span.history
	s := &Selection{History: h.id, Last: span.Last, Moment: span.To, history: h, values: map[string]bool{}}
	points := h.usablePoints()
	switch {
	case t.Before != 0:
		s.Last, s.Moment = t.Before-1, time.Time{}
		points = slices.DeleteFunc(points, func(p point) bool { return p.record > s.Last })
	case !t.At.IsZero():
		s.Moment = t.At.UTC()
		points = slices.DeleteFunc(points, func(p point) bool { return p.time > t.At.UnixNano() })
		if s.Last, err = h.lastAt(ctx, t.At.UnixNano(), points[len(points)-1].record); err != nil {
			return nil, h.explain(err)
		}
	case h.head.FellTo != 0: // its last records are after the span
		s.Moment = time.Time{}
	}

	p := points[len(points)-1]
	values, err := h.readPoint(ctx, h.id, p)
	if err != nil {
		return nil, h.explain(asDamage(err, p.record))
	}
	for _, file := range values {
		s.values[file] = true
	}
	s.first = p.snapshot
	return s, nil
}

// findSpan returns the only span that has a target.
func (b *Backup) findSpan(t Target) (Span, error) {
	for _, h := range b.histories {
		if !t.isLatest() || h.id != cmp.Or(t.History, b.latest) {
			continue
		}
		if err := h.checkEnd(); err != nil {
			return Span{}, h.explain(err)
		}
	}

	all := b.Spans()
	if len(all) == 0 {
		return Span{}, errors.New("it has no complete snapshot: the backup has not caught up with the hub yet, or the files in " + pointsDir + " are missing")
	}
	spans := slices.DeleteFunc(slices.Clone(all), func(s Span) bool { return t.History != "" && s.History != t.History })

	var latest Span
	for _, s := range spans {
		if s.toNs >= latest.toNs {
			latest = s
		}
	}
	spans = slices.DeleteFunc(spans, func(s Span) bool {
		switch {
		case t.Before != 0:
			return t.Before-1 < s.First || t.Before-1 > s.Last
		case !t.At.IsZero():
			return t.At.Before(s.From) || t.At.After(s.To)
		}

		// If two overlap, two clusters have written at once, and either may be the wanted one. Clocks may be wrong, so
		// the one that was begun last always counts.
		return s.toNs < latest.fromNs && s.History != latest.History && s.History != b.latest
	})

	// After a rollback, the older history is the one that the operator has abandoned. Only a moment says which is meant.
	isGuess := t.History == "" && t.At.IsZero() && !slices.ContainsFunc(all, func(s Span) bool { return s.History == b.latest })
	if len(spans) == 1 && !isGuess {
		return spans[0], nil
	}

	var list strings.Builder
	for _, s := range all {
		list.WriteString("\n  " + s.String())
	}
	switch {
	case len(spans) == 0:
		return Span{}, fmt.Errorf("it does not have that moment, record or history. It can restore:%s", &list)
	case isGuess:
		return Span{}, fmt.Errorf("its latest history, %s, cannot restore anything yet, and the cluster may have been rolled back since the others: wait for the backup, or choose one with --history%s", b.latest, &list)
	}
	return Span{}, fmt.Errorf("several histories fit, because a restored cluster has written to the same backup: choose one with --history%s", &list)
}

// checkEnd returns a damage if it is not known where the history ends, or if it has lost its points.
func (h *history) checkEnd() error {
	if h.headErr != nil {
		last, _ := h.end()
		return &damage{fmt.Errorf("%w, so later records may be missing too", h.headErr), last + 1}
	}
	if h.head.HasPoint && len(h.points) == 0 {
		return &damage{errors.New("the files in " + pointsDir + h.id + " are missing"), 0}
	}
	return nil
}

// lastAt returns the last record that was stored by a moment, but at least the record least.
func (h *history) lastAt(ctx context.Context, moment int64, least uint64) (last uint64, err error) {
	i := slices.IndexFunc(h.segments, func(s segmentName) bool { return s.time >= moment && s.last >= least })
	if i < 0 {
		last, _ = h.end()
		return last, nil
	}

	name := h.segments[i]
	last = name.first - 1
	err = h.walk(ctx, name.first, name.last, func(s *segment) error {
		for _, r := range s.records {
			if r.Time <= moment {
				last = r.Seq
			}
		}
		return nil
	})
	return max(last, least), err
}

// explain adds to a damage what can still be restored.
func (h *history) explain(err error) error {
	d, ok := errors.AsType[*damage](err)
	if !ok {
		return err
	}

	var intact segmentName
	for _, s := range h.segments {
		if s.last < d.record && s.last > intact.last {
			intact = s
		}
	}

	advice := "nothing before that can be restored from history " + h.id
	points := h.usablePoints()
	if len(points) > 0 && points[0].record <= intact.last {
		advice = fmt.Sprintf("the last moment before that which can be restored is %s: restore with --history %s --before %d", printable(intact.time), h.id, intact.last+1)
	}
	if i := slices.IndexFunc(points, func(p point) bool { return p.snapshot > d.record }); i >= 0 {
		advice += "; a later snapshot may restore the moments from " + printable(points[i].time)
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// Bounds implements broker.RecordSource.
func (s *Selection) Bounds(context.Context) (broker.Bounds, error) {
	return broker.Bounds{First: s.first, Last: s.Last}, nil
}

// Read implements broker.RecordSource.
func (s *Selection) Read(ctx context.Context, from uint64, f func(seq uint64, data []byte) error) (next uint64, err error) {
	next = from
	err = s.history.walk(ctx, from, s.Last, func(seg *segment) error {
		for _, file := range seg.values {
			if record, _, _ := parseValueFile(file); s.first <= record && record <= s.Last { // the point has the earlier ones
				s.values[file] = true
			}
		}

		for _, r := range seg.records {
			if err := f(r.Seq, r.Data); err != nil {
				return err
			}
			if next = r.Seq + 1; r.Seq == s.Last && s.Moment.IsZero() {
				s.Moment = time.Unix(0, r.Time).UTC()
			}
		}
		return nil
	})
	return next, s.history.explain(err)
}

// Values calls f with each large value. The records must have been read.
func (s *Selection) Values(ctx context.Context, f func(name string, data []byte) error) error {
	return s.history.explain(s.history.readValues(ctx, s.values, f))
}

func (h *history) readValues(ctx context.Context, files map[string]bool, f func(name string, data []byte) error) error {
	type value struct {
		name string
		data []byte
		err  error
	}

	for batch := range slices.Chunk(slices.Sorted(maps.Keys(files)), parallelRequests) {
		values := make([]value, len(batch))
		var reading sync.WaitGroup
		for i, file := range batch {
			v := &values[i]
			reading.Go(func() { v.name, v.data, v.err = h.readValue(ctx, h.id, file) })
		}
		reading.Wait()

		for i, v := range values { // the earliest damage is reported
			if v.err != nil {
				record, _, _ := parseValueFile(batch[i])
				return asDamage(v.err, record)
			}
			if err := f(v.name, v.data); err != nil {
				return err
			}
		}
	}
	return nil
}

// Check reads every file that any restore could need, and returns an error for the first one of each history that is
// missing or damaged.
func (b *Backup) Check(ctx context.Context) (err error) {
	for _, h := range b.histories {
		err = errors.Join(err, h.explain(h.check(ctx)))
	}
	return err
}

func (h *history) check(ctx context.Context) error {
	points := h.usablePoints()
	if len(points) == 0 {
		return h.checkEnd()
	}

	last, _ := h.end()
	values := map[string]bool{}
	err := h.walk(ctx, points[0].snapshot, last, func(s *segment) error {
		for _, file := range s.values {
			if record, _, _ := parseValueFile(file); record >= points[0].snapshot {
				values[file] = true
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, p := range points {
		listed, err := h.readPoint(ctx, h.id, p)
		if err != nil {
			return asDamage(err, p.record)
		}
		for _, file := range listed {
			values[file] = true
		}
	}
	if err := h.readValues(ctx, values, func(string, []byte) error { return nil }); err != nil {
		return err
	}
	return h.checkEnd()
}
