package broker

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
)

// StoreFolder is the folder of a store directory that holds all files of NATS.
const StoreFolder = "jetstream"

// Salvage writes what can be used of a damaged log and its objects into the store directory to, and
// returns the number of the last record that it has kept. It does not change v.Dir, and syncs nothing.
//
// It keeps the latest series of records without a gap that begins with the first record of all, or
// with a snapshot, and all objects that are complete. A stream whose configuration is damaged gets
// none; NATS takes its records over when the stream is created again.
func (v Verification) Salvage(to string) (last uint64, err error) {
	r := v.newReader()
	log, logSubjectLen := path.Join(streamsDir, v.Log.Name), len(v.Log.Subject)
	first, last, err := r.findUsable(log)
	if err != nil {
		return 0, err
	}
	inSeries := func(e entry) bool { return !e.tombstone && first <= e.seq && e.seq <= last }
	if err := r.copyIntact(log, logSubjectLen, to, inSeries); err != nil {
		return 0, err
	}

	stream, objects := path.Join(streamsDir, ObjectStream(v.Log.Name)), objectCensus{}
	err = r.eachIntact(stream, chunkSubjectLen(v.Log.Name), func(_ int, e entry, _ []byte) error { return objects.add(e) })
	if err != nil {
		return 0, err
	}
	broken := map[uint64]bool{}
	for _, o := range objects.objects() {
		broken[o.seq] = o.broken
	}
	return last, r.copyIntact(stream, chunkSubjectLen(v.Log.Name), to, func(e entry) bool { return !broken[e.seq] })
}

// findUsable returns the bounds of the series of records that Salvage keeps.
func (r *storeReader) findUsable(folder string) (first, last uint64, err error) {
	var begins, previous, usableFrom uint64 // of the current series
	err = r.eachIntact(folder, len(r.Log.Subject), func(_ int, e entry, _ []byte) error {
		if e.tombstone || e.erased {
			return nil
		}
		if previous == 0 || e.seq != previous+1 {
			begins, usableFrom = e.seq, 0
		}
		previous = e.seq

		if at, ok := r.SnapshotAt(e.data); ok && at >= begins && usableFrom == 0 {
			usableFrom = at
		}
		if e.seq == 1 {
			usableFrom = 1
		}
		if usableFrom > 0 {
			first, last = usableFrom, e.seq
		}
		return nil
	})
	if err == nil && last == 0 {
		err = errors.New("neither the beginning of the log nor a snapshot is intact")
	}
	return first, last, err
}

// eachIntact calls f with each intact entry of a store, its bytes, and the number of its block.
func (r *storeReader) eachIntact(store string, subjectLen int, f func(block int, e entry, raw []byte) error) error {
	folder, blocks, err := listBlocks(r.root, store)
	if err != nil {
		return err
	}

	for _, number := range blocks {
		rest, err := r.readBlock(blockName(folder, number))
		if err != nil {
			return err
		}
		for parser := newBlockParser(path.Base(store), number, subjectLen); len(rest) > 0; {
			e, ok := parser.parse(rest)
			if !ok {
				rest = rest[parser.resync(rest):]
				continue
			}
			if err := f(number, e, rest[:e.size]); err != nil {
				return err
			}
			rest = rest[e.size:]
		}
	}
	return nil
}

// copyIntact copies the intact entries of a store that keep accepts. They stay in blocks of the same
// numbers, on which their checksums depend.
func (r *storeReader) copyIntact(store string, subjectLen int, to string, keep func(entry) bool) error {
	write := func(name string, content []byte) error {
		target := filepath.Join(to, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
			return err
		}
		return os.WriteFile(target, content, 0o600)
	}

	var kept []byte
	var current int
	flush := func() error {
		if len(kept) == 0 {
			return nil
		}
		return write(blockName(path.Join(store, blocksDir), current), kept)
	}
	err := r.eachIntact(store, subjectLen, func(block int, e entry, raw []byte) error {
		if block != current {
			if err := flush(); err != nil {
				return err
			}
			current, kept = block, kept[:0]
		}
		if keep(e) {
			kept = append(kept, raw...)
		}
		return nil
	})
	if err := errors.Join(err, flush()); err != nil {
		return err
	}

	if _, err := r.verifyConfig(store); err != nil {
		return nil //nolint:nilerr // see Salvage
	}
	for _, name := range []string{path.Join(store, configFile), path.Join(store, stagedFile), path.Join(store, configSumFile)} {
		content, err := fs.ReadFile(r.root, name)
		if err == nil {
			err = write(name, content)
		}
		if ignoreAbsent(err) != nil {
			return err
		}
	}
	return nil
}
