package continuous

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/replica"
)

// history is the list of a history's files at one moment.
type history struct {
	*files

	id       string
	head     head
	headErr  error // a fileError, if the head is missing or damaged
	points   []point
	segments []segmentName // sorted by their first records
}

// listHistories returns the IDs of the histories of which the store has a trace, the oldest first.
func (f *files) listHistories(ctx context.Context, m marker) ([]string, error) {
	ids, err := listParsed(ctx, f, headsDir, func(file string) (string, bool) {
		id := path.Base(file)
		_, err := time.Parse(historyLayout, id[:min(len(id), len(historyLayout))])
		return id, err == nil
	})
	if err != nil {
		return nil, err
	}
	others, err := listParsed(ctx, f, pointsDir, func(file string) (string, bool) {
		_, ok := parsePoint(file)
		return historyOf(file), ok
	})

	if ids = append(ids, others...); m.Latest != "" {
		ids = append(ids, m.Latest)
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// historyLayout is the time with which the ID of a history begins.
const historyLayout = "20060102T150405Z"

func (f *files) loadHistory(ctx context.Context, id string) (h *history, err error) {
	// The head is read first, so the segments that it counts are listed although a Follower adds more.
	h = &history{files: f, id: id}
	h.headErr = f.read(ctx, headsDir+id, func(b []byte) bool { return json.Unmarshal(b, &h.head) == nil })
	if h.headErr != nil && !isFileError(h.headErr) {
		return nil, h.headErr
	}

	if h.points, err = listParsed(ctx, f, pointsDir+id+"/", parsePoint); err != nil {
		return nil, err
	}
	return h, h.listSegments(ctx)
}

func (h *history) listSegments(ctx context.Context) (err error) {
	h.segments, err = listParsed(ctx, h, logDir+h.id+"/", parseSegmentName)
	return err
}

// end returns the last record that the history should have, and the last moment that it covers.
func (h *history) end() (last uint64, through int64) {
	last, through = h.head.Last, h.head.Through
	for _, s := range h.segments { // its Follower may have died before it wrote the head
		last, through = max(last, s.last), max(through, s.time)
	}
	return last, through
}

// usablePoints returns the points whose records have all been copied.
func (h *history) usablePoints() []point {
	last, _ := h.end()
	return slices.DeleteFunc(slices.Clone(h.points), func(p point) bool { return p.record > last })
}

// checkListed returns a damage if no segment is listed for one of the records from first to last.
func (h *history) checkListed(first, last uint64) error {
	missingTo := last
	for _, s := range h.segments {
		if s.first > first {
			missingTo = min(last, s.first-1)
			break
		}
		first = max(first, s.last+1)
	}

	if first > last {
		return nil
	}
	file := fmt.Sprintf("the segment %s%s/%016d-* (records %d to %d)", logDir, h.id, first, first, missingTo)
	return &damage{&fileError{file, fs.ErrNotExist}, first}
}

// A damage is a fileError, with the first record that cannot be restored because of it.
type damage struct {
	error

	record uint64
}

func (d *damage) Unwrap() error { return d.error }

// asDamage turns a fileError into a damage.
func asDamage(err error, record uint64) error {
	if isFileError(err) {
		return &damage{err, record}
	}
	return err
}

// walk calls f with the segments that have the records from first to last. f gets each of these records once, in
// order, and no others. It also gets the values of segments whose records it has had already.
func (h *history) walk(ctx context.Context, first, last uint64, f func(*segment) error) error {
	w := &walker{next: first, first: first, last: last, seen: map[segmentName]bool{}}
	for failedAt := uint64(0); ; failedAt = w.next {
		// A Follower may have merged segments since they were listed.
		if err := w.walkListed(ctx, h, f); !errors.Is(err, fs.ErrNotExist) || !isFileError(err) || w.next == failedAt {
			return err
		}
		if err := h.listSegments(ctx); err != nil {
			return err
		}
	}
}

type walker struct {
	first, next, last uint64
	mark              []byte // of the record before next; nil at first
	seen              map[segmentName]bool
}

var errOtherHistory = errors.New("it does not continue the segment before it")

func (w *walker) walkListed(ctx context.Context, h *history, f func(*segment) error) error {
	for _, name := range h.segments {
		if name.last < w.first || w.seen[name] {
			continue
		}
		if name.first > min(w.next, w.last) {
			break
		}

		s, err := h.readSegment(ctx, h.id, name)
		if err != nil {
			return asDamage(err, w.next)
		}
		s.dropBefore(w.next)
		if w.mark != nil && name.last+1 >= w.next && !bytes.Equal(s.previous, w.mark) {
			return &damage{&fileError{name.file(h.id), errOtherHistory}, w.next}
		}

		if s.records = s.records[:min(uint64(len(s.records)), w.last+1-w.next)]; len(s.records) > 0 {
			end := s.records[len(s.records)-1]
			w.next, w.mark = end.Seq+1, replica.Mark(end.Data)
		}
		w.seen[name] = true
		if err := f(&s); err != nil {
			return err
		}
	}
	return h.checkListed(w.next, w.last)
}
