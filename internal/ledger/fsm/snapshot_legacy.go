package fsm

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// The older snapshot formats, which are not divided into records. The first has no roster, and the
// first two have no executors.
const (
	snapshotThird  = 3
	snapshotSecond = 2
	snapshotFirst  = 1
)

// The types of handles in a snapshot. The current format uses only handleGone and handleSecond.
const (
	handleFree   = iota
	handleGone   // an object that was destroyed
	handleOpen   // an object of the snapshot
	handleSecond // a further handle for such an object
)

// restoreLegacy reads a snapshot in an older format.
func (s *State) restoreLegacy(r *binenc.Reader) error {
	v := r.Byte()
	if v < snapshotFirst || v > snapshotThird {
		return fmt.Errorf("%w: version %d, and this program knows %d: run the hub with the version that wrote it, or a newer one", errSnapshot, v, snapshotVersion)
	}

	s.now, s.token = int64(r.Uvarint()), r.Uvarint()
	floors := uint64(proto.KindExecutor)
	if v > snapshotSecond {
		s.drift = r.Varint()
		if floors = r.Count(1); floors > uint64(len(s.floors)) {
			return errSnapshot
		}
	}
	for i := range floors {
		s.floors[i] = r.Uvarint()
	}

	var all []*object
	for range r.Count(1) {
		o := &object{name: string(r.Bytes()), kind: proto.Kind(r.Byte()), param: r.Uvarint()}
		state := r.Bytes()
		if r.Bad() || !o.kind.Known() || s.names[o.name] != nil {
			return errSnapshot
		}
		o.stateMachine = newMachine(o.name, o.kind, o.param, 0)
		s.addObject(o)
		if err := o.Restore(state); err != nil {
			return fmt.Errorf("%s %q: %w", o.kind, o.name, err)
		}
		all = append(all, o)
		s.scheduleTick(o)
		s.measureLater(o)
		s.boundMemory()
	}

	for range r.Count(1) {
		ses, err := parseLegacySession(r, v, all)
		if err != nil {
			return err
		}
		if s.sessions[ses.id] != nil {
			return errSnapshot
		}
		s.sessions[ses.id] = ses
		if ses.isWorker() {
			s.workers[ses.id] = true
		}
	}

	if v > snapshotFirst {
		if err := s.roster.Restore(r.Bytes()); err != nil {
			return err
		}
	}
	if !r.End() {
		return errSnapshot
	}
	return nil
}

func parseLegacySession(r *binenc.Reader, version byte, all []*object) (*session, error) {
	ses := &session{id: machine.Session(r.Uvarint()), name: string(r.Bytes())}
	if version > snapshotSecond {
		ses.quiet = r.Bool()
	}
	ses.ttl, ses.stamp, ses.applied, ses.out.last = r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()

	for i := range r.Count(1) {
		var o *object
		switch r.Byte() {
		case handleFree:
		case handleGone:
			o = &object{kind: proto.Kind(r.Byte()), gone: true}
			ses.markUnlisted(i + 1)
		case handleOpen:
			if o = objectAt(all, r.Uvarint()); o == nil || o.handleOf(ses) != 0 || i >= proto.MaxHandles {
				return nil, errSnapshot
			}
			o.addOpener(ses, i+1)
		case handleSecond:
			if o = objectAt(all, r.Uvarint()); o == nil {
				return nil, errSnapshot
			}
			ses.duplicates++
			ses.markUnlisted(i + 1)
		default:
			return nil, errSnapshot
		}
		ses.handles = append(ses.handles, o)
	}

	next := uint64(0)
	for range r.Count(1) {
		c := chunk{first: r.Uvarint(), n: r.Uvarint(), bytes: slices.Clone(r.Bytes())}
		if r.Bad() || c.n == 0 || c.first < next || c.end() > ses.out.last {
			return nil, errSnapshot
		}
		next = c.end() + 1
		ses.out.chunks = append(ses.out.chunks, c)
		ses.out.size += len(c.bytes)
	}

	if r.Bad() || ses.id == 0 {
		return nil, errSnapshot
	}
	return ses, nil
}

// objectAt returns the i-th object, counted from 1, or nil.
func objectAt(all []*object, i uint64) *object {
	if i == 0 || i > uint64(len(all)) {
		return nil
	}
	return all[i-1]
}
