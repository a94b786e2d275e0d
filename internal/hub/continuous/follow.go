package continuous

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/net/broker"
)

// Config configures Follow. All fields are required.
type Config struct {
	Store   Store
	Name    string // of the store, for people
	Feed    *backupfeed.Client
	Cluster string
	Logger  *slog.Logger

	Interval time.Duration // between segments
	Retain   time.Duration // how far back a restore must be possible

	// ValueLife is the least time for which the hub keeps a large value.
	ValueLife time.Duration

	// Stored is called with the last moment that can be restored, whenever that has advanced.
	Stored func(through time.Time)
}

const (
	segmentBytes  = 8 << 20         // of records, above which a segment ends
	idleHeadEvery = 5 * time.Second // between the heads of a log without new records
	retryAfter    = 250 * time.Millisecond
	warnEvery     = 30 * time.Second

	// SnapshotEvery is the longest time between snapshots, unless Config.Retain is shorter. Nothing expires without them.
	SnapshotEvery = 24 * time.Hour

	// shorterFor is how long the hub's log must be shorter than the backup to count as another history. A writer that
	// was replaced answers for a moment.
	shorterFor = 2 * time.Second
)

// A refusal is an error that retrying cannot cure.
type refusal struct{ error }

// A breach is the reason why a history cannot be continued.
type breach string

func (b breach) Error() string { return string(b) }

// A follower repeats these steps:
//
//  1. It reads new records, and checks that they continue the history.
//  2. It copies the values that were put since. A node puts a value before it submits the entry that refers to it.
//  3. It writes a segment, and then the head.
//  4. If the records complete a snapshot, it lists all values, a part in each step, and then writes a restore point.
//     The listing for the first point makes the full copy of the values, and replaces 2 until then.
//
// A step that fails leaves head as it was, and is repeated. All that a later follower needs is in the store. One
// goroutine takes the steps, and another one tidies the store.
type follower struct {
	Config

	files  *files
	marker marker

	id          string // of the history; empty: it has to be loaded
	head        head
	headWritten time.Time
	point       point // the latest one; zero: none
	firstPoint  point
	values      valueCopier
	shorterAt   time.Time // since when the hub's log is shorter than the history
	askedAt     time.Time // for a snapshot

	tidying   sync.WaitGroup
	isTidying atomic.Bool
	tidyAt    time.Time              // when that is due; the goroutine that has set isTidying owns it
	broken    atomic.Pointer[string] // a history that has lost files
}

// Follow copies a cluster into a store until ctx ends, and then returns nil. It returns an error if the hub or the
// store does not work at the beginning, or if the store belongs to something else. It outlasts all later failures.
func Follow(ctx context.Context, cfg Config) error {
	f := &follower{Config: cfg, files: newFiles(cfg.Store)}
	ctx, cancel := context.WithCancel(ctx)
	defer f.tidying.Wait()
	defer cancel()

	if err := f.openStore(ctx); err != nil && ctx.Err() == nil {
		return err
	}

	var warnedAt time.Time
	for ctx.Err() == nil {
		began := time.Now()
		isBehind, err := f.step(ctx)
		if fall, ok := errors.AsType[clockFall](err); ok {
			err = f.endAtFall(ctx, fall)
		}
		if why, ok := errors.AsType[breach](err); ok {
			f.Logger.Warn("the backup begins a new history", "why", string(why), "after", f.id)
			isBehind, err = true, f.beginHistory(ctx)
		}
		if _, ok := errors.AsType[refusal](err); ok {
			return err
		}
		f.Feed.Report()

		pause := f.Interval - time.Since(began)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			if errors.Is(err, backupfeed.ErrTaken) { // the other one changes the store
				f.id = ""
			}
			if pause = retryAfter; time.Since(warnedAt) > warnEvery {
				warnedAt = time.Now()
				f.Logger.Warn("the backup waits, and keeps trying", "err", err)
			}
		case isBehind:
			pause = 0
		case !warnedAt.IsZero():
			warnedAt = time.Time{}
			f.Logger.Info("the backup has caught up")
		}
		f.pause(ctx, pause)
	}

	f.Feed.Progress.Stopped = true
	f.Feed.Report()
	return nil
}

// pause waits, and keeps the lease on the store meanwhile.
func (f *follower) pause(ctx context.Context, d time.Duration) {
	end := time.NewTimer(d)
	defer end.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-end.C:
			return
		case <-time.After(backupfeed.Lease / 3):
			_, _ = f.Feed.Position(ctx) // the next step meets the error again
		}
	}
}

// keepLease renews the lease on the store until stop is called. The caller must not use Feed meanwhile.
func (f *follower) keepLease(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() { f.pause(ctx, math.MaxInt64) })
	return func() {
		cancel()
		renewing.Wait()
	}
}

// openStore reads the marker, or creates it in an empty store. It checks that the store is that of the hub's log.
func (f *follower) openStore(ctx context.Context) error {
	position, err := f.Feed.Position(ctx)
	if err != nil {
		return err
	}

	m, err := f.files.readMarker(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		m, err = f.createMarker(ctx, position)
	}
	if isFileError(err) {
		return refusal{err}
	}
	if err != nil {
		return err
	}

	f.marker = m
	if m.Cluster != f.Cluster {
		return refusal{fmt.Errorf("it has the backup of the cluster %q, not %q: name another destination", m.Cluster, f.Cluster)}
	}
	if err := f.checkLog(position); err != nil {
		return err
	}
	f.Feed.Progress.Destination, f.Feed.Progress.Name = m.ID, f.Name
	return nil
}

func (f *follower) createMarker(ctx context.Context, position backupfeed.Position) (marker, error) {
	for file, err := range f.Store.List(ctx, "") {
		switch {
		case err != nil:
			return marker{}, err
		case file == markerFile: // another follower has just created it
			return f.files.readMarker(ctx)
		case !strings.HasPrefix(file, tempDir):
			return marker{}, refusal{fmt.Errorf("it has files, such as %q, but no %s: name an empty destination, or that of a continuous backup", file, markerFile)}
		}
	}

	m := marker{Format: format, ID: rand.Text(), Cluster: f.Cluster, Began: position.Began}
	return m, f.files.writeMarker(ctx, m)
}

// checkLog refuses a log that does not descend from the one in the store. If a hub has lost its data, its backup must
// neither restore that emptiness nor let the real data expire.
func (f *follower) checkLog(position backupfeed.Position) error {
	if position.Began == f.marker.Began {
		return nil
	}
	began := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	return refusal{fmt.Errorf("it has the backup of a ledger that began at %s, but the hub's began at %s: if the hub has lost its data, restore it from this backup; otherwise name another destination",
		began(f.marker.Began), began(position.Began))}
}

// resume loads the latest history, once this follower has the store to itself.
func (f *follower) resume(ctx context.Context) error {
	if err := f.openStore(ctx); err != nil { // its first request fails while another follower has the lease
		return err
	}
	if f.marker.Latest == "" {
		return f.beginHistory(ctx)
	}

	defer f.keepLease(ctx)() // listing a large store takes longer than a lease lasts
	h, err := f.files.loadHistory(ctx, f.marker.Latest)
	if err == nil {
		err = f.continueHistory(ctx, h)
	}
	if _, isDamage := errors.AsType[*damage](err); isDamage || isFileError(err) {
		return breach(err.Error())
	}
	return err
}

func (f *follower) continueHistory(ctx context.Context, h *history) error {
	last, _ := h.end()
	if err := h.checkLatest(last); err != nil {
		return err
	}

	if h.head.FellTo != 0 {
		return breach(clockFall(h.head.FellTo).Error())
	}
	if last == 0 {
		return breach("the history has no record that shows which cluster has begun it")
	}

	head := h.head
	if head.Last == 0 {
		head.First, head.Last = h.segments[0].first, h.segments[0].first-1
	}
	if head.Last < last {
		err := h.walk(ctx, head.Last+1, last, func(s *segment) error {
			if len(s.records) > 0 {
				head.Clocks = s.clocks
			}
			return head.extend(s.records)
		})
		if err != nil {
			return err
		}
	}

	var first, latest point
	if len(h.points) > 0 {
		first, latest = h.points[0], h.points[len(h.points)-1]
	}
	values, err := resumeValues(ctx, h, latest)
	if err != nil {
		return err
	}

	f.id, f.head, f.point, f.firstPoint, f.values = h.id, head, latest, first, values
	f.Logger.Info("the backup continues", "history", f.id, "record", head.Last)
	return nil
}

// checkLatest returns a damage if a file is not listed that a restore of the records up to last needs.
func (h *history) checkLatest(last uint64) error {
	if err := h.checkEnd(); err != nil || last == 0 {
		return err
	}

	first := h.head.First
	if points := h.usablePoints(); len(points) > 0 {
		first = points[len(points)-1].snapshot
	}
	if first == 0 { // no head has counted the segments yet
		first = h.segments[0].first
	}
	return h.checkListed(first, last)
}

// endAtFall notes in the head that the history's last times are wrong, and then returns a breach.
func (f *follower) endAtFall(ctx context.Context, fall clockFall) error {
	f.Feed.Progress.Through = min(f.Feed.Progress.Through, int64(fall))
	next := f.head
	next.FellTo = int64(fall)
	return cmp.Or(f.writeHead(ctx, next), error(breach(fall.Error())))
}

// beginHistory begins a history at the oldest record that the hub has.
func (f *follower) beginHistory(ctx context.Context) error {
	f.id = "" // after a failure, resume finds the breach again
	position, err := f.Feed.Position(ctx)
	if err != nil {
		return err
	}

	empty := head{Clocks: clocks{Writer: position.Time}, Initial: position.Last, Written: time.Now().UnixNano()}
	m := f.marker
	m.Latest = time.Now().UTC().Format(historyLayout) + "-" + strings.ToLower(rand.Text()[:6])
	if err := f.files.writeHead(ctx, m.Latest, empty); err != nil {
		return err
	}
	if err := f.files.writeMarker(ctx, m); err != nil {
		return err
	}

	f.marker, f.id, f.head, f.point, f.firstPoint = m, m.Latest, empty, point{}, point{}
	f.values, f.shorterAt = valueCopier{files: f.files, history: f.id, copied: map[string]string{}}, time.Time{}
	f.Logger.Info("the backup begins", "history", f.id)
	return nil
}

// step writes one segment, and reports whether there is further work.
func (f *follower) step(ctx context.Context) (isBehind bool, err error) {
	due := time.Now().Add(f.Interval)
	if id := f.broken.Swap(nil); id != nil && *id == f.id {
		f.id = ""
	}
	if f.id == "" {
		if err := f.resume(ctx); err != nil {
			return false, err
		}
	}
	f.Feed.Progress.Needs = max(f.head.Last, 1)

	next := f.head
	records, position, err := f.readRecords(ctx, &next)
	if err != nil {
		return false, err
	}
	if isBehind = next.Last < position.Last; !isBehind {
		next.Through = max(next.Through, position.Time)
	}

	if err := f.copyValues(ctx, &next); err != nil {
		return false, err
	}
	if err := f.commit(ctx, records, next); err != nil {
		return false, err
	}
	f.publishProgress()
	f.startTidying(ctx)
	if isBehind { // records come first: the hub purges them sooner than values
		return len(records) > 0, nil
	}

	if err := f.advancePoint(ctx, due); err != nil {
		return false, err
	}
	if f.values.scan != nil {
		return true, nil
	}
	return false, f.askForSnapshot(ctx, position)
}

// readRecords returns the records after a head, up to about segmentBytes, and moves the head over them.
func (f *follower) readRecords(ctx context.Context, h *head) (all []backupfeed.Record, first backupfeed.Position, err error) {
	for size := 0; size < segmentBytes && (first.Last == 0 || h.Last < first.Last); {
		records, position, err := f.readAfter(ctx, h)
		if err != nil {
			return nil, first, err
		}
		if err := h.readWriterClock(position); err != nil {
			return nil, first, err
		}
		if first = cmp.Or(first, position); len(records) == 0 {
			break
		}

		// Times never go back within a history, although the hubs' clocks differ.
		latest := h.Through
		for i := range records {
			r := &records[i]
			moment, err := h.readLogClock(r)
			if err != nil {
				return nil, first, err
			}
			latest = max(latest, moment)
			r.Time, size = latest, size+len(r.Data)
		}
		if err := h.extend(records); err != nil {
			return nil, first, err
		}
		all = append(all, records...)
	}
	return all, first, nil
}

// readAfter returns records that follow a head. For an empty head it returns the oldest ones.
func (f *follower) readAfter(ctx context.Context, h *head) ([]backupfeed.Record, backupfeed.Position, error) {
	last := h.Last
	records, position, err := f.Feed.Records(ctx, last, last != 0)
	if position.Began != 0 {
		err = cmp.Or(f.checkLog(position), err)
	}

	switch {
	case errors.Is(err, broker.ErrTruncated):
		return nil, position, breach("there is a gap: the hub has purged records before the backup could copy them")
	case err != nil || last == 0:
		return records, position, err
	case len(records) > 0 && bytes.Equal(records[0].Data, h.Mark) && records[0].Time == h.Clocks.Log:
		f.shorterAt = time.Time{}
		return records[1:], position, nil
	case len(records) == 0 && position.Last >= last:
		return nil, position, fmt.Errorf("the hub's copy of the log lags: %w", broker.ErrUnavailable)
	case len(records) == 0 && (f.shorterAt.IsZero() || time.Since(f.shorterAt) < shorterFor):
		f.shorterAt = cmp.Or(f.shorterAt, time.Now())
		return nil, position, errors.New("the hub's log is shorter than the backup")
	}
	return nil, position, breach("the cluster was restored")
}

// copyValues copies the values that the records up to the next head may refer to.
func (f *follower) copyValues(ctx context.Context, next *head) error {
	if f.point == (point{}) {
		return nil
	}

	began := time.Now()
	listedAt, err := f.values.copyNew(ctx, f.Feed, max(f.head.Last+1, next.First))
	if err != nil {
		return err
	}

	unwatched := time.Duration(listedAt-f.head.ValuesAt) + time.Since(began)
	if f.values.cursor != f.head.Values && unwatched > f.ValueLife {
		return breach("there is a gap: the hub may have deleted large values before the backup could copy them")
	}
	next.Values, next.ValuesAt = f.values.cursor, listedAt
	return nil
}

// commit writes records as a segment, and makes next the head.
func (f *follower) commit(ctx context.Context, records []backupfeed.Record, next head) error {
	if len(records) == 0 && f.isRestorable() && time.Since(f.headWritten) < min(idleHeadEvery, 10*f.Interval) {
		return nil
	}

	if len(records) > 0 {
		if err := f.files.writeSegment(ctx, f.id, &segment{f.head.Mark, f.values.unnamed, records, next.Clocks}); err != nil {
			return err
		}
		f.head, f.values.unnamed = next, nil // the segment counts even if the head fails
	}
	return f.writeHead(ctx, next)
}

func (f *follower) writeHead(ctx context.Context, next head) error {
	f.headWritten, next.Written = time.Time{}, max(next.Written, time.Now().UnixNano())
	next.Unnamed = f.values.unnamed
	if err := f.files.writeHead(ctx, f.id, next); err != nil {
		return err
	}
	f.head, f.headWritten = next, time.Now()
	return nil
}

// advancePoint works on a restore point for the latest snapshot, unless that has one. It lists at least one page of
// values, and no further one after due.
func (f *follower) advancePoint(ctx context.Context, due time.Time) error {
	for snapshot := f.head.Snapshots.Latest; snapshot > f.point.snapshot && snapshot >= f.head.First; {
		if err := f.values.scanPage(ctx, f.Feed, f.head.Last+1); err != nil {
			return err
		}
		if f.values.scan.isDone {
			if err := f.addPoint(ctx, snapshot); err != nil {
				return err
			}
		} else if time.Now().After(due) {
			return nil
		}
	}

	if f.head.HasPoint || f.point == (point{}) {
		return nil
	}
	next := f.head
	next.HasPoint = true
	return f.writeHead(ctx, next)
}

// addPoint writes a restore point with the values of the scan, which is done, and forgets the other values.
func (f *follower) addPoint(ctx context.Context, snapshot uint64) error {
	position, err := f.Feed.Position(ctx)
	if err != nil {
		return err
	}

	// The head is written first. So a leap in the point's time is noticed, and a successor has the cursor.
	next, scan := f.head, f.values.scan
	if err := next.readWriterClock(position); err != nil {
		return err
	}
	if f.point == (point{}) {
		f.values.cursor, next.Values, next.ValuesAt = scan.cursor, scan.cursor, scan.listedAt
	}
	if err := f.writeHead(ctx, next); err != nil {
		return err
	}

	p := point{snapshot, max(position.Last, f.head.Last), max(position.Time, f.head.Through)}
	if err := f.files.write(ctx, p.file(f.id), appendTexts(nil, slices.Sorted(maps.Values(scan.live)))); err != nil {
		return err
	}
	f.point, f.firstPoint = p, cmp.Or(f.firstPoint, p)
	f.values.copied, f.values.scan = scan.live, nil
	return nil
}

// publishProgress tells the hub and the caller how far the store can restore.
func (f *follower) publishProgress() {
	p := &f.Feed.Progress
	p.Needs = max(f.head.Last, 1)
	if f.isRestorable() && f.head.Through != p.Through {
		p.Through = f.head.Through
		f.Stored(time.Unix(0, p.Through))
	}
}

func (f *follower) isRestorable() bool {
	return f.head.HasPoint && f.firstPoint.record <= f.head.Last && f.firstPoint.time <= f.head.Through
}

// askForSnapshot asks the hub for a snapshot, if the latest one is old.
func (f *follower) askForSnapshot(ctx context.Context, position backupfeed.Position) error {
	every := min(SnapshotEvery, f.Retain)
	if time.Duration(position.Time-f.point.time) < every || time.Since(f.askedAt) < min(every, time.Minute) {
		return nil
	}
	f.askedAt = time.Now()
	return f.Feed.RequestSnapshot(ctx, max(f.point.snapshot, 1))
}

// startTidying tidies the store in the background, if that is due.
func (f *follower) startTidying(ctx context.Context) {
	if f.isTidying.Load() || time.Now().Before(f.tidyAt) {
		return
	}
	f.isTidying.Store(true)

	// Neither a backup that stands still nor one clock that leaps ahead lets anything expire.
	id, cutoff := f.id, min(f.head.Through, time.Now().UnixNano())-int64(f.Retain)
	if !f.isRestorable() {
		cutoff = 0
	}
	abandonedBefore := time.Now().Add(-min(abandonedAfter, f.Retain)).UnixNano()
	f.tidying.Go(func() {
		defer f.isTidying.Store(false)
		began := time.Now()
		own, err := f.files.loadHistory(ctx, id)
		f.tidyAt = began.Add(min(tidyEvery, f.Retain/4))
		if err == nil {
			f.tidyAt = began.Add(max(f.tidyAt.Sub(began), listingsApart*time.Since(began)))
			f.warnOfHoles(own)
			err = own.tidy(ctx, cutoff, abandonedBefore)
		}
		if _, ok := errors.AsType[breach](err); ok {
			f.broken.Store(&id)
		}
		if err != nil && ctx.Err() == nil {
			f.Logger.Warn("old files of the backup are not removed yet", "err", err)
		}
	})
}

// warnOfHoles logs the first segment that a history has lost. A new history would not bring its moments back.
func (f *follower) warnOfHoles(h *history) {
	if points := h.usablePoints(); len(points) > 1 {
		if err := h.checkListed(points[0].snapshot, points[len(points)-1].snapshot-1); err != nil {
			f.Logger.Warn("some earlier moments cannot be restored", "err", h.explain(err))
		}
	}
}
