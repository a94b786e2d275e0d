// Package continuous writes and reads continuous backups (docs/adr/continuous-backup.md).
//
// A Follower copies a cluster's log and large values into a Store. Open reads such a store, and Backup.Select returns
// the records and values that restore one moment.
//
// A history is an unbroken sequence of records. A new one begins after a gap, after each restore of the
// cluster, and after a hub's clock was set back. A store has these files:
//
//	backup.json                                  the cluster, and the latest history
//	heads/HISTORY                                where the history ends
//	log/HISTORY/FIRST-LAST-TIME-SIZE.zst         a segment: records, and the names of new files of values
//	points/HISTORY/SNAPSHOT-RECORD-TIME.zst      a restore point: a complete snapshot, and the files of all values
//	values/HISTORY/RECORD-HASH.zst               a large value, which no record before RECORD needs from this file
//
// Only the first two are ever replaced. A value is written before the segment that names it, and a segment before the
// head that counts it. Segments may overlap. All files but the first are Zstandard frames with checksums.
package continuous

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
)

// Store is hub.BackupStore.
type Store interface {
	Put(ctx context.Context, name string, data []byte) error
	Get(ctx context.Context, name string) ([]byte, error)
	Delete(ctx context.Context, name string) error
	List(ctx context.Context, dir string) iter.Seq2[string, error]
}

const (
	markerFile = "backup.json"
	format     = 1

	headsDir  = "heads/"
	logDir    = "log/"
	pointsDir = "points/"
	valuesDir = "values/"

	timeLayout = "20060102T150405.000000000Z"
)

// marker is the content of markerFile.
type marker struct {
	Format  int    `json:"format"`
	ID      string `json:"id"` // by which hubs recognize two followers of one store
	Cluster string `json:"cluster"`
	Began   int64  `json:"began"`            // backupfeed.Position.Began
	Latest  string `json:"latest,omitempty"` // the history that was begun last
}

// head is the end of a history, with all that a Follower needs to continue there.
type head struct {
	First   uint64 `json:"first"`
	Last    uint64 `json:"last"`    // 0: there is no record yet
	Mark    []byte `json:"mark"`    // of that record
	Through int64  `json:"through"` // the history has all that was acknowledged until then

	Clocks  clocks `json:"clocks"`
	Initial uint64 `json:"initial"` // the hub's last record when the history began
	FellTo  int64  `json:"fell_to"` // not 0: the history has ended because a clock was set back to this time
	Written int64  `json:"written"` // by the Follower's clock; it never decreases

	HasPoint bool `json:"has_point"` // so a history without one has lost it

	Snapshots replica.SnapshotFinder `json:"snapshots"`
	Values    broker.ObjectCursor    `json:"values"`    // all values before it were copied
	ValuesAt  int64                  `json:"values_at"` // when none followed it
	Unnamed   []string               `json:"unnamed"`   // files of values that the next segment must name
}

// clocks has the latest readings of the hubs' clocks, in ns.
type clocks struct {
	// Log is when the last record was stored. All replicas of a log agree on it, but a restore stores the record anew.
	Log int64 `json:"log"`

	// Writer is the highest reading of the ledger's writer, which may be another hub than the log's leader.
	Writer int64 `json:"writer"`
}

// A clockFall is the time to which a hub's clock was set back.
type clockFall int64

func (c clockFall) Error() string { return "a hub's clock was set back to " + printable(int64(c)) }

// readWriterClock notes a reading of the writer's clock, or returns a clockFall. Each clock is compared only with
// itself: a constant difference between two hubs must not end every history.
func (h *head) readWriterClock(position backupfeed.Position) error {
	now := position.Time

	// The clock may have been wrong and corrected between two readings. Only the hub's report shows that.
	if position.Clock.SetTo > h.Clocks.Writer {
		return clockFall(position.Clock.DoubtfulFrom)
	}
	if now < h.Clocks.Writer-int64(backupfeed.ClockSlack) {
		return clockFall(now)
	}
	h.Clocks.Writer = max(h.Clocks.Writer, now)
	return nil
}

// readLogClock notes when the next record was stored, and returns its moment or a clockFall.
func (h *head) readLogClock(r *backupfeed.Record) (moment int64, err error) {
	previous := h.Clocks.Log
	h.Clocks.Log = r.Time
	switch {
	case r.Seq <= h.Initial: // it may be from the leap that has ended the previous history
		return min(r.Time, h.Clocks.Writer), nil
	case r.Time < previous-int64(backupfeed.ClockSlack):
		return 0, clockFall(r.Time)
	}
	return r.Time, nil
}

// extend moves the head over records, of which it skips those that it has.
func (h *head) extend(records []backupfeed.Record) error {
	for _, r := range records {
		if r.Seq <= h.Last {
			continue
		}
		if err := h.Snapshots.Add(r.Seq, r.Data); err != nil {
			return fmt.Errorf("record %d: %w", r.Seq, err)
		}
		h.First, h.Last, h.Through = cmp.Or(h.First, r.Seq), r.Seq, max(h.Through, r.Time)
		h.Mark = append(h.Mark[:0:0], replica.Mark(r.Data)...)
	}
	return nil
}

// segmentName is what the name of a segment says.
type segmentName struct {
	first, last uint64
	time        int64 // of the last record
	size        int   // before compression
}

func (n segmentName) file(history string) string {
	return fmt.Sprintf("%s%s/%016d-%016d-%s-%d.zst", logDir, history, n.first, n.last, formatTime(n.time), n.size)
}

func parseSegmentName(file string) (n segmentName, ok bool) {
	var stamp string
	ok = scanName(file, &n.first, &n.last, &stamp, &n.size) && parseTime(stamp, &n.time)
	return n, ok && n.first <= n.last && file == n.file(historyOf(file))
}

// A segment has at least one record.
type segment struct {
	previous []byte // the mark of the record before the first; empty at the beginning of a history
	values   []string
	records  []backupfeed.Record
	clocks   clocks // at the last record
}

func (s *segment) encode() (segmentName, []byte) {
	b := appendTexts(binenc.AppendBytes(nil, s.previous), s.values)
	b = binary.AppendUvarint(b, uint64(s.clocks.Log))
	b = binary.AppendUvarint(b, uint64(s.clocks.Writer))
	b = backupfeed.AppendRecords(b, s.records)
	last := s.records[len(s.records)-1]
	return segmentName{s.records[0].Seq, last.Seq, last.Time, len(b)}, b
}

func parseSegment(n segmentName, b []byte) (s segment, ok bool) {
	r := binenc.NewReader(b)
	s.previous, s.values = r.Bytes(), readTexts(&r)
	s.clocks = clocks{r.Int(), r.Int()}
	s.records, ok = backupfeed.ParseRecords(r.Rest())
	return s, ok && len(s.records) > 0 && s.records[0].Seq == n.first && s.records[len(s.records)-1].Seq == n.last
}

// dropBefore removes the records before seq, which may be all of them.
func (s *segment) dropBefore(seq uint64) {
	if n := min(int(seq-min(seq, s.records[0].Seq)), len(s.records)); n > 0 {
		s.previous, s.records = replica.Mark(s.records[n-1].Data), s.records[n:]
	}
}

// A point serves to restore the moments from its time on. That time is when the values were listed, and not when the
// snapshot was complete: the hub may have deleted values in between.
type point struct {
	snapshot uint64 // the first record to restore
	record   uint64 // the log had reached it at that time
	time     int64
}

func (p point) file(history string) string {
	return fmt.Sprintf("%s%s/%016d-%016d-%s.zst", pointsDir, history, p.snapshot, p.record, formatTime(p.time))
}

func parsePoint(file string) (p point, ok bool) {
	var stamp string
	ok = scanName(file, &p.snapshot, &p.record, &stamp) && parseTime(stamp, &p.time)
	return p, ok && file == p.file(historyOf(file))
}

// valueHash stands for the name of a value, which may be long, and has the ID of a run.
func valueHash(name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%x", sum[:16])
}

// valueFile returns the last element of the name of a value's file. Segments and points list those.
func valueFile(record uint64, hash string) string { return fmt.Sprintf("%016d-%s.zst", record, hash) }

func parseValueFile(file string) (record uint64, hash string, ok bool) {
	ok = scanName(file, &record, &hash)
	return record, hash, ok && path.Base(file) == valueFile(record, hash)
}

// scanName parses the fields of the last element of a file's name.
func scanName(file string, fields ...any) bool {
	texts := strings.Split(strings.TrimSuffix(path.Base(file), ".zst"), "-")
	if len(texts) != len(fields) {
		return false
	}

	for i, field := range fields {
		verb := "%d"
		if _, isText := field.(*string); isText {
			verb = "%s"
		}
		if _, err := fmt.Sscanf(texts[i], verb, field); err != nil {
			return false
		}
	}
	return true
}

func historyOf(file string) string { return path.Base(path.Dir(file)) }

func formatTime(ns int64) string { return time.Unix(0, ns).UTC().Format(timeLayout) }

func parseTime(text string, ns *int64) bool {
	t, err := time.Parse(timeLayout, text)
	*ns = t.UnixNano()
	return err == nil
}

func appendTexts(b []byte, texts []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(texts)))
	for _, text := range texts {
		b = binenc.AppendBytes(b, text)
	}
	return b
}

func readTexts(r *binenc.Reader) (texts []string) {
	for range r.Count(1) {
		texts = append(texts, r.Text())
	}
	return texts
}

// A fileError says that a file is missing or damaged. Other errors of a store may pass.
type fileError struct {
	file  string
	cause error
}

var errMalformed = errors.New("its content is malformed, or does not fit its name")

func (e *fileError) Unwrap() error { return e.cause }

func (e *fileError) Error() string {
	if errors.Is(e.cause, fs.ErrNotExist) {
		return e.file + " is missing"
	}
	return fmt.Sprintf("%s is damaged (%v)", e.file, e.cause)
}

func isFileError(err error) bool {
	_, ok := errors.AsType[*fileError](err)
	return ok
}

// files reads and writes the files of a store. It is safe for concurrent use.
type files struct {
	Store

	encoder func() *zstd.Encoder
	decoder func() *zstd.Decoder
}

// maxFile bounds the memory that a damaged file can ask for.
const maxFile = 1 << 30

func newFiles(s Store) *files {
	// The options are valid, and neither starts a goroutine without a stream.
	return &files{
		Store: s,
		encoder: sync.OnceValue(func() *zstd.Encoder {
			e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2))
			return e
		}),
		decoder: sync.OnceValue(func() *zstd.Decoder {
			d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(maxFile))
			return d
		}),
	}
}

func (f *files) write(ctx context.Context, file string, data []byte) error {
	encoder := f.encoder()
	return f.Put(ctx, file, encoder.EncodeAll(data, make([]byte, 0, encoder.MaxEncodedSize(len(data)))))
}

// read decompresses a file, and passes it to parse.
func (f *files) read(ctx context.Context, file string, parse func([]byte) bool) error {
	data, err := f.Get(ctx, file)
	if errors.Is(err, fs.ErrNotExist) {
		return &fileError{file, err}
	}
	if err != nil {
		return err
	}

	if data, err = f.decoder().DecodeAll(data, nil); err != nil {
		return &fileError{file, err}
	}
	if !parse(data) {
		return &fileError{file, errMalformed}
	}
	return nil
}

func (f *files) readMarker(ctx context.Context) (m marker, err error) {
	data, err := f.Get(ctx, markerFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return m, &fileError{markerFile, err}
	case err != nil:
		return m, err
	case json.Unmarshal(data, &m) != nil || m.ID == "" || m.Cluster == "":
		return m, &fileError{markerFile, errMalformed}
	case m.Format != format:
		return m, &fileError{markerFile, fmt.Errorf("it has format %d, and this release reads format %d", m.Format, format)}
	}
	return m, nil
}

func (f *files) writeMarker(ctx context.Context, m marker) error {
	data, _ := json.Marshal(m) // strings and numbers cannot fail
	return f.Put(ctx, markerFile, append(data, '\n'))
}

func (f *files) writeHead(ctx context.Context, history string, h head) error {
	data, _ := json.Marshal(h) // strings and numbers cannot fail
	return f.write(ctx, headsDir+history, data)
}

func (f *files) readSegment(ctx context.Context, history string, n segmentName) (s segment, err error) {
	err = f.read(ctx, n.file(history), func(b []byte) (ok bool) {
		s, ok = parseSegment(n, b)
		return ok
	})
	return s, err
}

func (f *files) writeSegment(ctx context.Context, history string, s *segment) error {
	name, data := s.encode()
	return f.write(ctx, name.file(history), data)
}

// readPoint returns the files of a point's values.
func (f *files) readPoint(ctx context.Context, history string, p point) (values []string, err error) {
	err = f.read(ctx, p.file(history), func(b []byte) bool {
		r := binenc.NewReader(b)
		values = readTexts(&r)
		return r.End()
	})
	return values, err
}

func (f *files) readValue(ctx context.Context, history, file string) (name string, data []byte, err error) {
	err = f.read(ctx, valuesDir+history+"/"+file, func(b []byte) bool {
		r := binenc.NewReader(b)
		name, data = r.Text(), r.Rest()
		_, hash, _ := parseValueFile(file)
		return !r.Bad() && hash == valueHash(name)
	})
	return name, data, err
}

// listParsed returns what parse makes of the files below dir, in the order of their names. It omits other files.
func listParsed[T any](ctx context.Context, s Store, dir string, parse func(file string) (T, bool)) (all []T, err error) {
	var names []string
	for name, err := range s.List(ctx, dir) {
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}

	slices.Sort(names)
	for _, name := range names {
		if v, ok := parse(name); ok {
			all = append(all, v)
		}
	}
	return all, nil
}

func anyFile(file string) (string, bool) { return file, true }
