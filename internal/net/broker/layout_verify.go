package broker

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Damage is an error that says what is wrong with a file of a store.
type Damage struct {
	File string // a file or a folder, as a path with slashes from the store directory
	What string // continues File; it stays the same while a server appends

	reached uint64 // the number of the record that the store once had, if its end is missing
}

func (d *Damage) Error() string {
	if d.reached > 0 {
		return fmt.Sprintf("%s %s, but had come to %d", d.File, d.What, d.reached)
	}
	return d.File + " " + d.What
}

func damaged(file, format string, v ...any) error {
	return &Damage{File: file, What: fmt.Sprintf(format, v...)}
}

// A Verification describes the files of one log in a store directory: the log, its objects, and the
// Raft groups that replicate them.
type Verification struct {
	Dir string
	Log LogConfig // only its Name and Subject are used

	// SnapshotAt reports whether a record completes a snapshot, which replaces the records up to at.
	SnapshotAt func(record []byte) (at uint64, ok bool)

	Marked             bool   // the directory has valid Marks
	LogEnd, ObjectsEnd uint64 // numbers that streams without replicas are known to have reached

	// Running is set if a server has the directory open. Its writes can look like damage: see Confirm.
	Running *Marks

	// Pace is called with the size of each block that has been read. Its error ends the work. It may be nil.
	Pace func(bytes int) error
}

// Verify reads all files once, and returns a *Damage if one has changed, or if records are missing.
// It changes nothing. What a kill or a power loss leaves behind is not damage.
//
// NATS cannot be asked instead: it cuts a block at a wrong checksum when it opens the store, and
// goes on without those records.
func (v Verification) Verify() error {
	r := v.newReader()
	err := r.verify()
	if failed, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, syscall.EIO) {
		return damaged(failed.Path, "cannot be read: %v", failed.Err)
	}
	return err
}

// Confirm is Verify for a store that a server has open. It returns a *Damage only if three passes in a
// row find the same.
func (v Verification) Confirm() error {
	const passes, pause = 3, 100 * time.Millisecond

	var found *Damage
	for range passes {
		if found != nil {
			time.Sleep(pause)
		}
		err := v.Verify()
		damage, ok := errors.AsType[*Damage](err)
		if !ok {
			return err
		}
		if found != nil && (damage.File != found.File || damage.What != found.What) {
			return nil
		}
		found = damage
	}
	return found
}

// A storeReader is the state of one Verify or Salvage.
type storeReader struct {
	Verification
	root   fs.FS
	marks  map[string]mark      // by folder
	listed map[objectKey]uint64 // the objects that the marks list
	buffer bytes.Buffer         // for one block
}

func (v Verification) newReader() *storeReader {
	return &storeReader{Verification: v, root: os.DirFS(v.Dir)}
}

func (r *storeReader) verify() (err error) {
	// The marks are taken first, so that the files are not behind them.
	switch {
	case r.Running != nil:
		r.marks, r.listed = r.Running.current(), r.Running.currentObjects()
	case r.Marked:
		if r.marks, r.listed, err = readMarks(r.root); err != nil {
			return err
		}
	}

	snapshots, err := r.verifyGroups()
	if err != nil {
		return err
	}
	if err := r.verifyLog(snapshots); err != nil {
		return err
	}
	return r.verifyObjects(snapshots)
}

// verifyGroups verifies the Raft groups. For each replicated stream, it returns the number of the last
// record that the group's snapshot covers.
func (r *storeReader) verifyGroups() (snapshots map[string]uint64, err error) {
	groups, err := folders(r.root, groupsDir)
	if err != nil {
		return nil, err
	}
	for _, folder := range slices.Sorted(maps.Keys(r.marks)) {
		if path.Dir(folder) == groupsDir && r.marks[folder].Last > 0 && !slices.Contains(groups, path.Base(folder)) {
			return nil, damaged(folder, "is missing")
		}
	}

	snapshots = map[string]uint64{}
	for _, group := range groups {
		if strings.HasPrefix(group, consumerGroupPrefix) {
			continue
		}
		folder := path.Join(groupsDir, group)
		cfg, err := r.verifyConfig(folder)
		if err != nil {
			return nil, err
		}
		if !replicates(r.Log.Name, group, cfg) {
			continue
		}

		covered, err := r.verifyGroup(folder)
		if err != nil {
			return nil, err
		}
		snapshots[cfg.Metadata["stream"]] = covered
	}
	return snapshots, nil
}

// replicates reports whether a log depends on a Raft group.
func replicates(log, group string, cfg storedConfig) bool {
	stream := cfg.Metadata["stream"]
	return group == MetaGroup || cfg.Metadata["type"] == "stream" && (stream == log || stream == ObjectStream(log))
}

// verifyConfig returns the configuration of a store. A store without records may have none yet.
func (r *storeReader) verifyConfig(folder string) (cfg storedConfig, err error) {
	stored, err := readStream(r.root, folder)
	if err != nil {
		return cfg, err
	}
	config, err := readConfigFile(r.root, folder)
	if ignoreAbsent(err) != nil {
		return cfg, err
	}
	want, err := fs.ReadFile(r.root, path.Join(folder, configSumFile))
	if ignoreAbsent(err) != nil {
		return cfg, err
	}

	// Under NATS 2.15.2, a kill could leave a group without the second file for good.
	matches := configSum(folder, config) == string(want) || err != nil && path.Dir(folder) == groupsDir

	if (json.Unmarshal(config, &cfg) != nil || !matches) && stored.HasData {
		return storedConfig{}, damaged(path.Join(folder, configFile), "is missing, or does not match %s", configSumFile)
	}
	return cfg, nil
}

// A scan describes one pass over the blocks of a store.
type scan struct {
	folder     string
	subjectLen int    // see blockParser
	end        uint64 // the number that the store must reach
	endTime    int64  // the time of that record; 0: unknown

	// synced is the last record that is safe from a power loss. Later ones may be incomplete in any
	// way, since NATS removes them and replays its Raft log.
	synced uint64

	visit func(e entry) error // an error means that e is out of place

	last       uint64 // the highest number so far
	incomplete bool   // entries were left out
}

// newScan returns a scan of a store that syncs each record.
func (r *storeReader) newScan(folder string, subjectLen int, end uint64) (*scan, error) {
	index, err := fs.ReadFile(r.root, path.Join(folder, blocksDir, indexFile))
	m := r.marks[folder]
	s := &scan{folder: folder, subjectLen: subjectLen, end: max(end, m.Last, indexedLast(path.Base(folder), index)), synced: math.MaxUint64}
	if s.end == m.Last {
		s.endTime = m.Time
	}
	return s, ignoreAbsent(err)
}

// newStreamScan verifies the configuration of a stream, and returns a scan of it.
func (r *storeReader) newStreamScan(stream string, subjectLen int, end uint64, snapshots map[string]uint64) (*scan, error) {
	folder := path.Join(streamsDir, stream)
	cfg, err := r.verifyConfig(folder)
	if err != nil {
		return nil, err
	}

	covered, replicated := snapshots[stream]
	switch {
	case !replicated && cfg.Replicas <= 1:
		return r.newScan(folder, subjectLen, end)
	case r.Running != nil:
		return &scan{folder: folder, subjectLen: subjectLen, end: r.marks[folder].Last, synced: math.MaxUint64}, nil
	}

	// A replica that is being filled has a snapshot that is ahead of its records.
	return &scan{folder: folder, subjectLen: subjectLen, end: min(covered, r.marks[folder].Last), synced: covered}, nil
}

// run passes the entries of a store to s.visit.
func (r *storeReader) run(s *scan) error {
	folder, blocks, err := listBlocks(r.root, s.folder)
	if err != nil {
		return err
	}

	var torn error // forgiven if no entry follows
	for _, number := range blocks {
		name := blockName(folder, number)
		block, err := r.readBlock(name)
		switch {
		case errors.Is(err, fs.ErrNotExist): // a running server has purged it
			s.incomplete = true
			continue
		case err != nil:
			return err
		case torn != nil && len(block) > 0:
			return s.forgiveUnsynced(torn)
		}

		parser := newBlockParser(path.Base(s.folder), number, s.subjectLen)
		for at := 0; at < len(block); {
			e, ok := parser.parse(block[at:])
			if !ok && !parser.isTorn(block, at) {
				return damaged(name, "has a wrong checksum at byte %d, after record %d", at, s.last)
			}
			if !ok {
				torn = damaged(name, "is cut at byte %d, after record %d", at, s.last)
				if parser.resync(block[at:]) < len(block)-at {
					return s.forgiveUnsynced(torn)
				}
				break
			}

			if e.seq == s.end && s.endTime != 0 && e.time != s.endTime && !e.tombstone {
				return damaged(name, "is an older copy: it has another record %d", e.seq)
			}
			if err := s.visit(e); err != nil && !s.incomplete {
				return s.forgiveUnsynced(err)
			}
			s.last, at = max(s.last, e.seq), at+e.size
		}
	}

	if s.last < s.end && !s.incomplete {
		return &Damage{File: s.folder, What: fmt.Sprintf("ends at record %d", s.last), reached: s.end}
	}
	return nil
}

// forgiveUnsynced returns damage, unless the scan has passed all records that count.
func (s *scan) forgiveUnsynced(damage error) error {
	if s.last < s.synced {
		return damage
	}
	s.incomplete = true
	return nil
}

// readBlock returns the content of a block, which is valid until the next call.
func (r *storeReader) readBlock(name string) ([]byte, error) {
	f, err := r.root.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read

	r.buffer.Reset()
	if info, err := f.Stat(); err == nil {
		r.buffer.Grow(int(info.Size()) + bytes.MinRead)
	}
	if _, err = r.buffer.ReadFrom(f); err == nil && r.Pace != nil {
		err = r.Pace(r.buffer.Len())
	}
	return r.buffer.Bytes(), err
}

// verifyLog verifies that the log has no gap, and that it begins with its first record or with a snapshot.
func (r *storeReader) verifyLog(snapshots map[string]uint64) error {
	s, err := r.newStreamScan(r.Log.Name, len(r.Log.Subject), r.LogEnd, snapshots)
	if err != nil {
		return err
	}

	var first, last, purged, replaced uint64
	s.visit = func(e entry) error {
		switch {
		case e.tombstone: // a log is purged only from its beginning
			purged = max(purged, e.seq)
			return nil
		case e.erased:
			return nil
		case last > purged && e.seq != last+1:
			return damaged(s.folder, "lacks record %d", last+1)
		case last <= purged:
			first = e.seq
		}

		last = e.seq
		if at, ok := r.SnapshotAt(e.data); ok {
			replaced = max(replaced, at)
		}
		return nil
	}
	if err := r.run(s); err != nil || s.incomplete || last <= purged {
		return err
	}

	// A purge that a kill has interrupted leaves the log shorter than its mark, but not without a snapshot.
	m, marked := r.marks[s.folder]
	if first = max(first, purged+1); marked && first > max(m.First, replaced+1) {
		return damaged(s.folder, "lacks the records before %d", first)
	}
	return nil
}

// verifyObjects verifies that the store has each object that the marks list, with all of its chunks.
func (r *storeReader) verifyObjects(snapshots map[string]uint64) error {
	s, err := r.newStreamScan(ObjectStream(r.Log.Name), chunkSubjectLen(r.Log.Name), r.ObjectsEnd, snapshots)
	if err != nil {
		return err
	}
	census := objectCensus{}
	s.visit = census.add
	if err := r.run(s); err != nil || s.incomplete {
		return err
	}

	marked := r.marks[s.folder].Last
	switch {
	case r.Running != nil: // an object may have been deleted during the scan
		still := r.Running.currentObjects()
		maps.DeleteFunc(r.listed, func(key objectKey, seq uint64) bool { return still[key] != seq })
	case s.last > marked+1: // the list has missed records
		return nil
	case s.synced != math.MaxUint64 && s.synced > marked: // a replica that is being filled deletes first
		return nil
	}

	// The oldest loss is reported, so that each pass of Confirm finds the same.
	objects := census.objects()
	for _, key := range slices.SortedFunc(maps.Keys(r.listed), func(a, b objectKey) int { return cmp.Compare(r.listed[a], r.listed[b]) }) {
		switch o, seq := objects[key], r.listed[key]; {
		case seq > s.end: // a replica gets it again from its Raft log
		case o.seq < seq:
			return damaged(s.folder, "lacks the large value of record %d", seq)
		case o.seq == seq && o.broken:
			return damaged(s.folder, "lacks parts of the large value %s", o.name)
		}
	}
	return nil
}
