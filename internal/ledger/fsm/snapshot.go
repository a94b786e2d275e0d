package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/table"
)

// snapshotVersion is the format that is written: a byte with this number, followed by records.
// restoreLegacy reads the earlier formats.
const snapshotVersion = 4

var errSnapshot = errors.New("shard: malformed snapshot")

// A record is the length of the rest (4 bytes, little-endian), one of these types, and a body. The
// records of sessions precede those of objects.
const (
	recHead    = 1 + iota // times, tokens, numbers and the roster
	recSession            // one session, without its outputs and its open objects
	recOutputs            // a chunk of a session's outbox
	recObject             // one object: its openers and its whole state
	recLarge              // an object whose state follows in parts
	recPart               // one such part; the objects of recLarge are numbered from 0
	recEnd                // how many sessions and objects there were
	recTable              // the name of an earlier object, and a part of its table
	recFields             // an extension; only from proto.LevelHistory on
)

const recHeadLen = 5

// maxWhole is the most elements with which a freezable object is still written as one record.
const maxWhole = 16

// freezable is a machine that may have too many elements to be written at once.
type freezable interface {
	elements() int
	freeze(sink machine.Sink) frozen
	thaw(part []byte) error
	thawed() error
}

// frozen writes a freezable machine in parts, as it was when frozen, while it goes on changing.
type frozen interface {
	Next(size int) (last bool)
	Close()
}

// snapshot writes the state as it was when the snapshot began, while entries go on being applied.
// It does not copy the state:
//
//   - The small parts (times, the roster, the sessions without their outputs) are written at once.
//   - Outputs never change, so the snapshot holds on to the chunks that each outbox had.
//   - An object is written just before it changes (State.beforeChange), or else when its turn
//     comes, in any order. object.gen marks the objects that are written or were created later.
//   - Maps, queues and executors do the same for each element: they are frozen, and write an
//     element before it changes.
//
// Everything is appended to out, from which the replica takes its pieces.
type snapshot struct {
	*State
	out     []byte
	taken   int     // bytes of out that next has returned
	backlog backlog // precedes the rest of out
	digest  *digest // if it is set, the records go there, and out is only scratch

	sessions    uint64
	outboxes    []heldOutbox
	objects     uint64
	nextObject  func() (*object, bool) // iterates over the objects; it may also yield some created later
	stopObjects func()
	frozen      []frozen // not yet completely written
	numLarge    uint64
	bulk        int64 // bulkBytes at the beginning
	isOld       bool  // the level was below proto.MinLevel at the beginning
	ended       bool
}

// heldOutbox is the outputs that a session had when the snapshot began.
type heldOutbox struct {
	ses     *session
	chunks  []chunk
	written int // number of chunks
}

// Snapshot begins a snapshot of the current state; see replica.State. It stops an earlier one.
func (s *State) Snapshot() (next func(size int) (part []byte, last bool), stop func()) {
	x := s.beginSnapshot(nil)
	return x.next, x.stop
}

// beginSnapshot begins a snapshot, which computes d if that is not nil.
func (s *State) beginSnapshot(d *digest) *snapshot {
	if s.activeSnapshot != nil {
		s.activeSnapshot.stop()
	}

	// No heap changes again before it is saved: see saveForSnapshot.
	s.endPreparation()

	s.gen++
	x := &snapshot{State: s, digest: d, bulk: s.bulkBytes(), isOld: s.level < proto.MinLevel}
	if d == nil {
		x.out = []byte{snapshotVersion}
	}
	x.nextObject, x.stopObjects = iter.Pull(maps.Values(s.names)) // a map may change while it is walked
	s.activeSnapshot = x
	s.pool.Pin()

	x.writeHead()
	x.writeQuarantines()
	x.enterSection(sectionSessions)
	for _, ses := range s.sessions {
		x.writeSession(ses)
	}
	return x
}

// enterSection names the section of a digest to which the next records belong.
func (x *snapshot) enterSection(section int) {
	if x.digest != nil {
		x.digest.section = section
	}
}

// maxStepsPerPart limits the work of one call of next. A step writes nothing if its object is
// written already or was created later.
const maxStepsPerPart = 10_000

// tableSteps is how many steps a part of a table counts for: it may read much and write nothing.
const tableSteps = maxStepsPerPart / 16

// next returns the next part; see replica.State.
func (x *snapshot) next(size int) (part []byte, last bool) {
	x.out, x.taken = append(x.out[:0], x.out[x.taken:]...), 0
	for i := 0; len(x.out) < size && x.backlog.empty() && !x.ended && i < maxStepsPerPart; i++ {
		if x.writesTable() {
			i += tableSteps
		}
		x.writeNext(size - len(x.out))
	}
	if !x.backlog.empty() {
		return x.backlog.pop(), false
	}

	x.taken = min(size, len(x.out))
	return x.out[:x.taken], x.ended && x.taken == len(x.out)
}

// writesTable reports whether the frozen object whose turn it is is a table.
func (x *snapshot) writesTable() bool {
	if len(x.frozen) == 0 {
		return false
	}
	_, ok := x.frozen[len(x.frozen)-1].(*table.Frozen)
	return ok
}

// writeNext takes one step: it writes a chunk of outputs, a part of a frozen object, an object, or
// the end.
func (x *snapshot) writeNext(size int) {
	switch {
	case len(x.outboxes) > 0:
		x.writeOutputs()
	case len(x.frozen) > 0:
		if last := len(x.frozen) - 1; x.frozen[last].Next(size) {
			x.frozen[last] = nil
			x.frozen = x.frozen[:last]
		}
	default:
		o, ok := x.nextObject()
		if ok {
			x.saveForSnapshot(o)
			return
		}

		x.ended = true
		if x.digest != nil {
			return
		}
		b := binary.AppendUvarint(x.begin(recEnd), x.sessions)
		x.end(binary.AppendUvarint(b, x.objects))
		x.peakBytes, x.hasOldHistory = x.bulk, x.isOld
	}
}

// stop ends the snapshot, whether it is written or not.
func (x *snapshot) stop() {
	x.stopObjects()
	for _, f := range x.frozen {
		f.Close()
	}
	for _, held := range x.outboxes {
		held.ses.out.release(held.chunks)
	}

	x.ended, x.out, x.taken, x.frozen, x.outboxes = true, nil, 0, nil, nil
	if x.activeSnapshot == x {
		x.activeSnapshot = nil
		x.backlog.drop()
		x.pool.Unpin()
	}
}

// begin begins a record. The caller appends the body to the result and passes that to end.
func (x *snapshot) begin(rec byte) []byte { return append(x.out, 0, 0, 0, 0, rec) }

func (x *snapshot) end(b []byte) {
	at := len(x.out)
	if x.digest != nil {
		x.digest.addRecord(b[at:])
		x.out = b[:at]
		return
	}

	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	x.out = b

	if untaken := len(b) - x.taken; untaken > maxUntaken && x.pool.UsesEngine() || untaken > maxUntakenWithoutFile && x.cfg.Engine != nil {
		x.backlog.push(x.pool, b[x.taken:])
		x.out = b[:x.taken]
	}
}

func (x *snapshot) writeHead() {
	b := binary.AppendUvarint(x.begin(recHead), uint64(x.now))
	b = binary.AppendUvarint(b, x.token)
	b = binary.AppendVarint(b, x.drift)

	// A hub refuses floors of kinds that it does not know. So an older one can read the snapshot as long
	// as the newer kinds were not used.
	floors := x.floors[:proto.KindProgram]
	if x.floors[proto.KindSpace] != 0 {
		floors = x.floors[:proto.KindSpace+1]
	}
	b = binary.AppendUvarint(b, uint64(len(floors)))
	// There is no kind 0. Its place has the level, because hubs of proto.LevelTransactions must still
	// read the snapshots of that level, and they refuse recFields.
	b = binary.AppendUvarint(b, uint64(x.level))
	for _, f := range floors[1:] {
		b = binary.AppendUvarint(b, f)
	}
	x.end(binenc.AppendBytes(b, x.roster.AppendBinary(nil)))

	if x.rules.Sweeps {
		x.end(x.appendRetentionFields(proto.AppendClusterFields(x.begin(recFields), x.level, x.termBegan)))
	}
}

func (x *snapshot) writeSession(ses *session) {
	x.sessions++
	b := binary.AppendUvarint(x.begin(recSession), uint64(ses.id))
	b = binenc.AppendBytes(b, ses.name)
	b = binenc.AppendBool(b, ses.quiet)
	for _, v := range []uint64{ses.ttl, ses.stamp, ses.applied, ses.out.last, uint64(len(ses.handles)), uint64(len(ses.unlisted))} {
		b = binary.AppendUvarint(b, v)
	}

	for _, h := range slices.Sorted(maps.Keys(ses.unlisted)) {
		o := ses.handles[h-1]
		b = binary.AppendUvarint(b, h)
		if o.gone {
			b = append(b, handleGone, byte(o.kind))
		} else {
			b = binenc.AppendBytes(append(b, handleSecond), o.name)
		}
	}
	x.end(b)

	if x.digest != nil {
		return // see digestOutput
	}
	if chunks := ses.out.hold(); len(chunks) > 0 {
		x.outboxes = append(x.outboxes, heldOutbox{ses: ses, chunks: chunks})
	}
}

// writeOutputs writes one chunk of a held outbox.
func (x *snapshot) writeOutputs() {
	last := len(x.outboxes) - 1
	held := &x.outboxes[last]
	c := held.chunks[held.written]
	b := binary.AppendUvarint(x.begin(recOutputs), uint64(held.ses.id))
	b = binary.AppendUvarint(b, c.first)
	b = binary.AppendUvarint(b, c.n)
	x.end(binenc.AppendBytes(b, c.bytes))

	if held.written++; held.written == len(held.chunks) {
		held.ses.out.release(held.chunks)
		x.outboxes[last] = heldOutbox{}
		x.outboxes = x.outboxes[:last]
	}
}

// beforeChange saves an object for the running snapshot and for ReadBefore, and raises its numbers to
// those of this term. It must be called before the object changes; saveForSnapshot is enough if no
// read can see the change.
func (s *State) beforeChange(o *object) {
	s.inHand.object = o
	if s.undo != nil {
		s.remember(o)
	}
	s.saveForSnapshot(o)
	s.raiseNumbers(o)
	s.measureLater(o)
}

// saveForSnapshot writes an object to the running snapshot, if there is one that still needs it.
func (s *State) saveForSnapshot(o *object) {
	if s.activeSnapshot == nil || o.gen == s.gen || o.gone {
		return
	}

	o.gen = s.gen
	s.activeSnapshot.writeObject(o)
	s.activeSnapshot.writeSizes(o)
	if o.kind == proto.KindExecutor { // an executor also changes its lifecycle topic
		if topic := s.names[o.name+proto.LifecycleSuffix]; topic != nil {
			s.saveForSnapshot(topic)
		}
	}
}

// beforeExecutorsChange calls beforeChange for the executors that a session has open.
func (s *State) beforeExecutorsChange(ses *session) {
	for _, o := range ses.handles {
		if o != nil && o.kind == proto.KindExecutor {
			s.beforeChange(o)
		}
	}
}

func (x *snapshot) writeObject(o *object) {
	x.objects++
	x.enterSection(int(o.kind))
	if run, ok := o.stateMachine.(*wovenProgram); ok {
		run.Save()
	}
	if tbl := x.tables[o]; tbl != nil && tbl.Len() > 0 {
		x.frozen = append(x.frozen, tbl.Freeze(x.sinkOfTable(o)))
	}

	l, big := o.stateMachine.(freezable)
	rec := byte(recObject)
	if big = big && l.elements() > maxWhole; big {
		rec = recLarge
	}

	b := binenc.AppendBytes(x.begin(rec), o.name)
	b = append(b, byte(o.kind))
	b = binary.AppendUvarint(b, o.param)
	b = binary.AppendUvarint(b, uint64(o.numOpeners()))
	b = x.appendOpeners(b, o)

	if !big {
		x.end(o.AppendBinary(b))
		return
	}

	x.end(b)
	x.frozen = append(x.frozen, l.freeze(x.sinkOfParts(o)))
	x.numLarge++
}

// appendOpeners appends the sessions that have an object open, with their handles. They come in any order, so a
// digest gets the sum of their hashes instead.
func (x *snapshot) appendOpeners(b []byte, o *object) []byte {
	if x.digest != nil {
		var sum uint64
		o.eachOpener(func(ses *session, handle uint64) { sum += mix(mix(uint64(ses.id)) + handle) })
		return binary.AppendUvarint(b, sum)
	}

	o.eachOpener(func(ses *session, handle uint64) {
		b = binary.AppendUvarint(b, uint64(ses.id))
		b = binary.AppendUvarint(b, handle)
	})
	return b
}

func (x *snapshot) sinkOfParts(o *object) machine.Sink {
	if x.digest != nil {
		return x.newDigestSink(o)
	}
	return &partSink{x, x.numLarge}
}

func (x *snapshot) sinkOfTable(o *object) table.Sink {
	if x.digest != nil {
		return tableDigestSink{x.newDigestSink(o)}
	}
	return &tableSink{x, o.name}
}

// partSink is the machine.Sink of one frozen object.
type partSink struct {
	*snapshot
	number uint64
}

// Begin implements machine.Sink.
func (p *partSink) Begin() []byte { return binary.AppendUvarint(p.begin(recPart), p.number) }

// End implements machine.Sink.
func (p *partSink) End(b []byte) { p.end(b) }

// tableSink is the sink of one frozen table.
type tableSink struct {
	*snapshot
	name string
}

// Begin implements table.Sink.
func (p *tableSink) Begin() []byte { return binenc.AppendBytes(p.begin(recTable), p.name) }

// End implements table.Sink.
func (p *tableSink) End(b []byte) { p.end(b) }

// Restore replaces the state by a snapshot or, if parts is nil, by the state of a new log; see
// replica.State. After an error the state is empty.
func (s *State) Restore(parts iter.Seq[[]byte]) error {
	s.reset()
	if parts == nil {
		return nil
	}

	err := s.restore(parts)
	if err != nil {
		s.reset()
	}
	s.peakBytes, s.lacksOutput = s.bulkBytes(), true
	s.hasOldHistory = err == nil && s.level < proto.MinLevel
	return err
}

func (s *State) restore(parts iter.Seq[[]byte]) error {
	x := restorer{State: s}
	var whole []byte // a snapshot in an older format
	var rest []byte  // the beginning of a record that ends in a later part
	version := byte(0)
	for part := range parts {
		if version == 0 && len(part) > 0 {
			if version = part[0]; version == snapshotVersion {
				part = part[1:]
			}
		}
		if version != snapshotVersion {
			whole = append(whole, part...)
			continue
		}

		if len(rest) > 0 {
			rest = append(rest, part...)
			part = rest
		}
		n, err := x.readRecords(part)
		if err != nil {
			return err
		}
		rest = append(rest[:0], part[n:]...)
	}

	if version != snapshotVersion {
		r := binenc.NewReader(whole)
		return s.restoreLegacy(&r)
	}
	if len(rest) > 0 {
		return errSnapshot
	}
	return x.finish()
}

// restorer reads the records of a snapshot.
type restorer struct {
	*State
	large         []*object
	executors     []*object
	secondHandles []secondHandle
	ended         bool
}

// secondHandle is a session's further handle for an object that is read later.
type secondHandle struct {
	ses    *session
	handle uint64
	name   string
}

// readRecords reads the complete records at the beginning of b, and returns their total length.
func (x *restorer) readRecords(b []byte) (n int, err error) {
	for len(b)-n >= recHeadLen {
		size := int(binary.LittleEndian.Uint32(b[n:]))
		if size == 0 || x.ended {
			return n, errSnapshot
		}
		if size > len(b)-n-4 {
			return n, nil
		}
		if err := x.readRecord(b[n+4], b[n+recHeadLen:n+4+size]); err != nil {
			return n, err
		}
		n += 4 + size
	}
	return n, nil
}

func (x *restorer) readRecord(rec byte, body []byte) error {
	r := binenc.NewReader(body)
	var err error
	switch rec {
	case recHead:
		err = x.readHead(&r)
	case recFields:
		if sizes, ok := binenc.Field(body, proto.TagSizes); ok {
			return x.readSizes(sizes)
		}
		if quarantines, ok := binenc.Field(body, proto.TagQuarantines); ok {
			return x.readQuarantines(quarantines)
		}
		x.applyCluster(body)
		return nil
	case recSession:
		x.readSession(&r)
	case recOutputs:
		x.readOutputs(&r)
	case recObject:
		o := x.readObject(&r)
		if r.Bad() {
			break
		}
		if err = o.Restore(r.Rest()); err != nil {
			return fmt.Errorf("%s %q: %w", o.kind, o.name, err)
		}
		x.scheduleTick(o)
		x.measureLater(o)
		x.boundMemory()
		return nil
	case recLarge:
		o := x.readObject(&r)
		if _, ok := o.stateMachine.(freezable); !ok {
			return errSnapshot
		}
		x.large = append(x.large, o)
	case recPart:
		o := objectAt(x.large, r.Uvarint()+1)
		if o == nil {
			return errSnapshot
		}
		if err := o.stateMachine.(freezable).thaw(r.Rest()); err != nil {
			return fmt.Errorf("%s %q: %w", o.kind, o.name, err)
		}
		x.measureLater(o)
		x.boundMemory()
		return nil
	case recTable:
		c := call{State: x.State, obj: x.names[r.Text()]}
		if c.obj == nil || !c.table().Thaw(r.Rest()) {
			return errSnapshot
		}
		return nil
	case recEnd:
		if x.ended = true; r.Uvarint() != uint64(len(x.sessions)) || r.Uvarint() != uint64(len(x.names)) {
			return errSnapshot
		}
	default:
		return errSnapshot
	}

	if err == nil && !r.End() {
		err = errSnapshot
	}
	return err
}

func (x *restorer) readHead(r *binenc.Reader) error {
	x.now, x.token, x.drift = int64(r.Uvarint()), r.Uvarint(), r.Varint()
	n := r.Count(1)
	if n > uint64(len(x.floors)) {
		return errSnapshot
	}
	for i := range n {
		x.floors[i] = r.Uvarint()
	}
	x.setLevel(proto.Level(x.floors[0])) // see writeHead
	x.floors[0] = 0
	return x.roster.Restore(r.Bytes())
}

func (x *restorer) readSession(r *binenc.Reader) {
	ses := &session{id: machine.Session(r.Uvarint()), name: string(r.Bytes()), quiet: r.Bool()}
	ses.ttl, ses.stamp, ses.applied, ses.out.last = r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()

	ses.handles = make([]*object, r.Uint(proto.MaxHandles))
	for range r.Count(3) {
		h := r.Uvarint()
		if ses.object(h) != nil || h == 0 || h > uint64(len(ses.handles)) {
			r.Fail()
			return
		}
		switch r.Byte() {
		case handleGone:
			ses.handles[h-1] = &object{kind: proto.Kind(r.Byte()), gone: true}
			ses.markUnlisted(h)
		case handleSecond:
			x.secondHandles = append(x.secondHandles, secondHandle{ses, h, string(r.Bytes())})
		default:
			r.Fail()
		}
	}

	if ses.id == 0 || x.sessions[ses.id] != nil {
		r.Fail()
		return
	}
	x.sessions[ses.id] = ses
}

func (x *restorer) readOutputs(r *binenc.Reader) {
	ses := x.sessions[machine.Session(r.Uvarint())]
	c := chunk{first: r.Uvarint(), n: r.Uvarint(), bytes: slices.Clone(r.Bytes())}
	if ses == nil || r.Bad() || c.n == 0 || c.end() < c.first || c.end() > ses.out.last {
		r.Fail()
		return
	}
	if n := len(ses.out.chunks); n > 0 && ses.out.chunks[n-1].end() >= c.first {
		r.Fail()
		return
	}

	ses.out.chunks = append(ses.out.chunks, c)
	ses.out.size += len(c.bytes)
}

// readObject reads an object without its state. If the object is malformed, r.Bad reports true.
func (x *restorer) readObject(r *binenc.Reader) *object {
	o := &object{name: string(r.Bytes()), kind: proto.Kind(r.Byte()), param: r.Uvarint()}
	if r.Bad() || !o.kind.Known() || x.names[o.name] != nil {
		r.Fail()
		return o
	}

	o.stateMachine = newMachine(o.name, o.kind, o.param, 0)
	x.addObject(o)
	if o.kind == proto.KindExecutor {
		x.executors = append(x.executors, o)
	}
	for range r.Count(2) {
		ses, h := x.sessions[machine.Session(r.Uvarint())], r.Uvarint()
		if ses == nil || h == 0 || h > uint64(len(ses.handles)) || ses.handles[h-1] != nil || o.handleOf(ses) != 0 {
			r.Fail()
			return o
		}
		ses.handles[h-1] = o
		o.addOpener(ses, h)
	}
	return o
}

// finish completes the restore after the last record.
func (x *restorer) finish() error {
	if !x.ended {
		return errSnapshot
	}

	for _, o := range x.large {
		if err := o.stateMachine.(freezable).thawed(); err != nil {
			return fmt.Errorf("%s %q: %w", o.kind, o.name, err)
		}
		x.scheduleTick(o)
	}

	for _, o := range x.executors {
		x.completeExecutor(o)
	}
	x.updateNeeds()
	x.inHand.object = nil

	for _, s := range x.secondHandles {
		o := x.names[s.name]
		if o == nil || o.handleOf(s.ses) == 0 || s.ses.handles[s.handle-1] != nil {
			return errSnapshot
		}
		s.ses.handles[s.handle-1] = o
		s.ses.duplicates++
		s.ses.markUnlisted(s.handle)
	}

	for id, ses := range x.sessions {
		if ses.isWorker() {
			x.workers[id] = true
		}
		if ses.isEnding() && !slices.Contains(x.lingering, id) {
			x.queueEnding(ses)
		}
	}
	return nil
}
