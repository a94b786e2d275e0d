package continuous

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	tidyEvery = time.Minute

	// A large history is tidied less often, so that listing it takes one part in listingsApart of the time. A cached
	// listing would not show lost files.
	listingsApart = 12

	// abandonedAfter is how long a history without a point stays after its last write. Another cluster may be writing it.
	abandonedAfter = 10 * time.Minute

	// Segments below smallSegment bytes are merged, within periods of mergePeriod that have ended. A week would
	// otherwise have a million files.
	smallSegment = 1 << 20
	mergePeriod  = 5 * time.Minute
)

// tidy removes what no restore of a moment after cutoff needs, and merges small segments. h is the caller's
// history. If that has lost files, tidy changes nothing, and returns a breach. It also removes other histories that
// have no point, and were last written before abandonedBefore.
func (h *history) tidy(ctx context.Context, cutoff, abandonedBefore int64) error {
	m, err := h.readMarker(ctx)
	if isFileError(err) {
		return breach(err.Error())
	}
	if err != nil {
		return err
	}

	if err := h.checkLatest(h.head.Last); err != nil {
		return breach(err.Error())
	}

	ids, err := h.listHistories(ctx, m)
	for _, id := range slices.DeleteFunc(ids, func(id string) bool { return id == h.id }) {
		err = errors.Join(err, h.expireOther(ctx, id, cutoff, abandonedBefore, id == m.Latest))
	}
	return errors.Join(err, h.expire(ctx, cutoff), h.merge(ctx), h.deleteWhere(ctx, tempDir, func(file string) bool {
		var written int64
		stamp, _, _ := strings.Cut(path.Base(file), "-")
		return parseTime(stamp, &written) && written < cutoff
	}))
}

// expireOther expires a history that the caller does not write, and removes all of it once it has ended before cutoff.
func (f *files) expireOther(ctx context.Context, id string, cutoff, abandonedBefore int64, isLatest bool) error {
	h, err := f.loadHistory(ctx, id)
	if err != nil {
		return err
	}
	begun, _ := time.Parse(historyLayout, id[:min(len(id), len(historyLayout))])
	_, through := h.end()
	if h.head.FellTo != 0 { // it may claim to reach far into the future
		through = h.head.Written
	}
	hasFailed := h.checkEnd() == nil && len(h.points) == 0 && h.head.Written < abandonedBefore
	if isLatest || !hasFailed && max(through, begun.UnixNano()) >= cutoff {
		return h.expire(ctx, cutoff)
	}

	// From here on the history restores nothing, and lacks nothing. The head goes last, so the next call finds the rest.
	if err := f.writeHead(ctx, id, head{}); err != nil {
		return err
	}
	for _, dir := range []string{pointsDir, logDir, valuesDir} {
		if err := f.deleteWhere(ctx, dir+id+"/", func(string) bool { return true }); err != nil {
			return err
		}
	}
	return f.Delete(ctx, headsDir+id)
}

// expire removes what precedes the latest point that can restore the moment cutoff.
func (h *history) expire(ctx context.Context, cutoff int64) error {
	points := slices.DeleteFunc(h.usablePoints(), func(p point) bool { return p.time > cutoff })
	if len(points) == 0 {
		return nil
	}
	oldest := points[len(points)-1]
	old := slices.DeleteFunc(slices.Clone(h.segments), func(s segmentName) bool { return s.first >= oldest.snapshot })
	if len(old) == 0 && len(points) == 1 {
		return nil
	}

	live, err := h.readPoint(ctx, h.id, oldest)
	if err != nil {
		return err
	}
	if err := inParallel(points[:len(points)-1], func(p point) error { return h.Delete(ctx, p.file(h.id)) }); err != nil {
		return err
	}
	err = h.deleteWhere(ctx, valuesDir+h.id+"/", func(file string) bool {
		record, _, ok := parseValueFile(file)
		_, isLive := slices.BinarySearch(live, path.Base(file))
		return ok && record < oldest.snapshot && !isLive
	})
	if err != nil {
		return err
	}

	// The segments go last: while one is left, the next call repeats all of this.
	if err := inParallel(old, func(s segmentName) error { return h.cut(ctx, s, oldest.snapshot) }); err != nil {
		return err
	}
	return h.listSegments(ctx)
}

// cut removes the records before first from a segment.
func (h *history) cut(ctx context.Context, name segmentName, first uint64) error {
	if name.last >= first {
		s, err := h.readSegment(ctx, h.id, name)
		if err != nil {
			return err
		}
		s.dropBefore(first)
		if err := h.writeSegment(ctx, h.id, &s); err != nil {
			return err
		}
	}
	return h.Delete(ctx, name.file(h.id))
}

// merge replaces each sequence of small segments by one segment.
func (h *history) merge(ctx context.Context) error {
	period := func(ns int64) int64 { return ns / int64(mergePeriod) }
	isMergeable := func(s segmentName) bool { return s.size < smallSegment && period(s.time) < period(h.head.Through) }

	for rest := h.segments; len(rest) > 0; {
		n, size := 1, rest[0].size
		for ; n < len(rest) && size < segmentBytes && isMergeable(rest[0]) && isMergeable(rest[n]); n++ {
			if rest[n].first != rest[n-1].last+1 || period(rest[n].time) != period(rest[0].time) {
				break
			}
			size += rest[n].size
		}

		if n > 1 {
			if err := h.mergeAll(ctx, rest[:n]); err != nil {
				return err
			}
		}
		rest = rest[n:]
	}
	return nil
}

func (h *history) mergeAll(ctx context.Context, names []segmentName) error {
	var merged segment
	only := &history{files: h.files, id: h.id, segments: names}
	err := only.walk(ctx, names[0].first, names[len(names)-1].last, func(s *segment) error {
		if len(merged.records) == 0 {
			merged.previous = s.previous
		}
		merged.values, merged.records = append(merged.values, s.values...), append(merged.records, s.records...)
		merged.clocks = s.clocks
		return nil
	})
	if err != nil {
		return err
	}

	if err := h.writeSegment(ctx, h.id, &merged); err != nil {
		return err
	}
	return inParallel(names, func(s segmentName) error { return h.Delete(ctx, s.file(h.id)) })
}

func (f *files) deleteWhere(ctx context.Context, dir string, isDue func(file string) bool) error {
	due, err := listParsed(ctx, f, dir, func(file string) (string, bool) { return file, isDue(file) })
	if err != nil {
		return err
	}
	return inParallel(due, func(file string) error { return f.Delete(ctx, file) })
}
