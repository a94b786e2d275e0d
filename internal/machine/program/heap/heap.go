// Package heap keeps the shared objects of a woven program at its hub, and knows which process holds
// each. It applies the records of protocol/records.go, passes each to the holders of its object, and first
// sends them the objects that it names. docs/adr/heap.md gives the reasons.
//
//	h := heap.New(owner)
//	h.Join(process)
//	h.BeginSlice()
//	h.Commit(process, body)
//	h.Advance()
//
// It is pure: the same calls in the same order send the same frames, whatever is in memory or on disk.
//
// # Files
//
//   - heap.go: the machine, and the order of its work
//   - commit.go, check.go: applying and passing on records; checking those of a copy first
//   - memory.go, maps.go, channels.go, facts.go, lazy.go, lazy_maps.go: the content of each class of objects
//   - walk.go, updates.go: following pointers; the frames for a process
//   - drop.go, collector.go, reached.go, roots.go: a process lets go; the hub frees; what stays without a process
//   - objects.go, holders.go, list.go, cache.go, packing.go, snapshot.go: how all that is stored
//   - view.go, view_roots.go, frozen.go, operator.go: reading now, reading an earlier moment, and changing for operators
package heap

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Store takes the pages that do not stay in memory. None of its operations fails.
type Store interface {
	Get(key string) (string, bool)
	Put(key, value string)
	Delete(key string)
}

// Config connects a heap to its hub. With the zero value all stays in memory, and no process is congested.
type Config struct {
	// Store is called at each use, and only once something must be written or has been.
	Store func() Store

	// Memory returns the bytes that may stay in memory. Replicas need not agree on it.
	Memory func() int64

	// Congested reports whether the output for a process should pause. Replicas must agree on it.
	Congested func(process uint32) bool

	// KeepsPace reports whether the collector of a state keeps pace with the bytes of commits. Replicas must agree on it, and
	// it must be false for the logs of release 0.3. Nil means true.
	KeepsPace func() bool

	// Slice is the work of one slice, in units of about a nanosecond. Zero means two milliseconds.
	Slice int
}

// Usage is the size of a heap.
type Usage struct {
	Objects  int64
	Bytes    int64 // without the content of maps and channels, and short strings
	InMemory int64 // roughly, with all bookkeeping
	Unsaved  int64 // the part of InMemory with changes that the Store lacks
	New      int64 // the part of Unsaved of which the Store has no earlier form
}

// An Owner is the rest of the hub. Its methods may call Post, Supply and Holds.
type Owner interface {
	// Deliver takes a frame that is valid during the call. An empty one is from Post.
	Deliver(to uint32, frame []byte, mayWait bool)

	// Dropped says that a process no longer holds an object, and Freed that the object is gone.
	Dropped(process uint32, id uint64)
	Freed(id uint64)
}

// The units of work. A byte that is copied costs one.
const (
	defaultSlice = 2 << 20
	costOfObject = 64
	costOfPage   = 1024 // it may have to be read from disk
	trimEvery    = 64 << 10
)

// Machine is the heap of one run. It is not safe for concurrent use.
//
// It does one thing after the other, in slices: a commit, and then the tasks that were added meanwhile.
// It takes the next commit only when it is Free. So a transfer never meets a change half way, and whatever
// is posted reaches its process behind all earlier changes. Only Fetch passes this order.
//
// Whenever it is Free:
//   - A process has been sent all changes of the objects that it holds, but for a few facts and words, the values
//     in channels, the entries of lazy maps, and the chunks that it has not fetched.
//   - A process holds all objects that it was sent a pointer to, unless it has found since that it does
//     not reach them.
//   - No object is freed that a held one, or a carried goroutine, leads to. A kept object does not count.
type Machine struct {
	owner  Owner
	config Config
	cache  cache
	err    error

	processes []*process          // by ascending number, without those long gone
	numbered  int                 // one more than the greatest number so far
	variables []uint64            // which no pointer names
	roots     []protocol.Root     // of copies
	carried   map[uint64][]uint64 // what each goroutine names that may still have to be started
	groups    list                // the numbers of all groups of objects
	objects   int64
	bytes     int64
	clock     uint64 // the latest of any process
	seed      uint64 // of the hashes of keys: the first clock
	seeded    bool

	ofCopies bool
	operator uint32 // see SetOperator
	check    check
	refusal  refusal

	commit    commit
	drop      drop
	visits    list // to be made before anything else
	lateMaps  list // to be made after those: see sendEntries
	tasks     []task
	stalledBy uint32 // the process that was congested when it was last sent a frame, or 0
	collector collector

	frozen []*Frozen // not stored

	scratch
}

// scratch is the part of a Machine that means nothing between two slices.
type scratch struct {
	budget, trimAt int
	lastPart       pageKey // the raw one that was changed last
	lastGroup      uint64
	names          []uint64
	frame          []byte
	editor         editor
	shapes         map[string]*shape
	holderSets     map[string]holders
}

type process struct {
	number       uint32
	joining      bool // its greeting stands for home's notes
	gone         bool // since the last collection began
	hasVariables bool
	hasHeld      bool   // any object, ever; stored only for a copy
	retired      bool   // a copy that gets only what it asks for
	lazyFrom     uint64 // 0: it has no lazy arrays
	generation   uint32 // of those that it gets now: see protocol/chunks.go
	clock        uint64 // the latest that it knows
	staged       [protocol.Sections]uint64
	stale        []factKey
	words        [][]byte // see passOn

	survey
	update
}

// A task is something to do for a process, behind all that was begun before.
type task struct {
	kind    taskKind
	process uint32
	objects []uint64
	frame   []byte
	mayWait bool
}

type taskKind byte

const (
	taskPost taskKind = iota
	taskHand
	taskSupply
	taskFinish // the visits of one of the others are made
)

// New returns a heap without processes.
func New(owner Owner) *Machine {
	h := &Machine{owner: owner, carried: map[uint64][]uint64{}}
	h.cache.init(h)
	for i, l := range h.lists() {
		*l = h.newList(spaceOfLists, uint32(i))
	}
	h.collector.reached = h.newList(spaceOfLists, uint32(len(h.lists())))
	return h
}

func (h *Machine) lists() []*list {
	return []*list{&h.groups, &h.visits, &h.lateMaps, &h.drop.unreached, &h.drop.kept, &h.collector.visits}
}

// Configure follows New and Restore.
func (h *Machine) Configure(config Config) { h.config = config }

// Err returns how a process has broken the protocol. The heap is of no more use then. For copies it
// stays nil: see TakeRefusal.
func (h *Machine) Err() error { return h.err }

func (h *Machine) fail(format string, args ...any) {
	if h.ofCopies {
		h.refuse(fmt.Sprintf(format, args...))
	} else if h.err == nil {
		h.err = fmt.Errorf(format, args...)
	}
}

// Usage returns the heap's size.
func (h *Machine) Usage() Usage {
	return Usage{Objects: h.objects, Bytes: h.bytes, InMemory: h.cache.bytes(), Unsaved: h.cache.changed.weight, New: h.cache.newWeight}
}

// Join adds a process, which gets no notes from home until it is Greeted. Numbers must ascend.
func (h *Machine) Join(number uint32) {
	p := &process{number: number, joining: true, survey: survey{era: 1, named: h.newList(spaceOfNamed, number)}}
	h.processes, h.numbered = append(h.processes, p), int(number)+1
}

// Greeted says that home has sent a process its Greeting.
func (h *Machine) Greeted(number uint32) { h.process(number).joining = false }

// Lose removes a process, and the pieces of its unfinished commit. The heap must be Free.
func (h *Machine) Lose(number uint32) {
	p := h.process(number)
	for section, count := range p.staged {
		h.visits.discard(p.spaceOfPieces(section), 0, count)
	}
	h.visits.discard(p.named.space, 0, p.named.length/listPage+1)

	// A copy that fails at each start must not cost a collection of the whole state each time.
	if h.ofCopies && !p.hasHeld {
		h.processes = slices.DeleteFunc(h.processes, func(other *process) bool { return other == p })
		return
	}
	*p = process{number: number, gone: true}
	h.collector.orphaned++
}

// Retire ends the changes for a copy, which keeps its objects. The heap must be Free.
func (h *Machine) Retire(number uint32) { h.process(number).retired = true }

// follows reports whether a process gets the changes of the objects that it holds.
func (h *Machine) follows(number uint32) bool {
	p := h.live(number)
	return p != nil && !p.retired
}

// live returns a process, or nil if it is gone.
func (h *Machine) live(number uint32) *process {
	if p := h.process(number); p != nil && !p.gone {
		return p
	}
	return nil
}

// process returns a process, or nil if it is long gone.
func (h *Machine) process(number uint32) *process {
	// Most runs have lost none of the processes behind this one.
	if i := len(h.processes) - h.numbered + int(number); i >= 0 && i < len(h.processes) && h.processes[i].number == number {
		return h.processes[i]
	}

	i, found := slices.BinarySearchFunc(h.processes, number, func(p *process, n uint32) int { return cmp.Compare(p.number, n) })
	if !found {
		return nil
	}
	return h.processes[i]
}

// Post delivers a frame, which may be empty, behind all that the process is to get so far.
func (h *Machine) Post(to uint32, frame []byte, mayWait bool) {
	if h.Free() {
		h.post(to, frame, mayWait)
	} else {
		h.tasks = append(h.tasks, task{kind: taskPost, process: to, frame: bytes.Clone(frame), mayWait: mayWait})
	}
}

func (h *Machine) post(to uint32, frame []byte, mayWait bool) {
	if p := h.live(to); p != nil {
		h.finishUpdate(p)
		h.owner.Deliver(to, frame, mayWait)
	}
}

// Hand precedes the Start of a goroutine, and sends the process what that leads to. The commit with its
// RecordCarry must have been applied; without one, nothing is sent.
func (h *Machine) Hand(to uint32, goroutine uint64) {
	if names, ok := h.carried[goroutine]; ok {
		h.tasks = append(h.tasks, task{kind: taskHand, process: to, objects: names})
	}
}

// Forget says that a goroutine will not be started again.
func (h *Machine) Forget(goroutine uint64) {
	if len(h.carried[goroutine]) > 0 && h.collector.keptForGoroutine {
		h.collector.orphaned++
	}
	delete(h.carried, goroutine)
}

// Supply precedes a Grant. It sends the process the clock, and a writer the values of a channel.
func (h *Machine) Supply(to uint32, id uint64, write bool) {
	t := task{kind: taskSupply, process: to}
	if write {
		t.objects = []uint64{id}
	}
	h.tasks = append(h.tasks, t)
}

// Free reports whether the heap has done all that it was given.
func (h *Machine) Free() bool {
	return h.commit.sender == 0 && len(h.tasks) == 0 && h.visits.length == 0
}

// Stalled reports whether the heap waits for a process to take its output.
func (h *Machine) Stalled() bool { return h.stalledBy != 0 && h.config.Congested(h.stalledBy) }

// BeginSlice allows a few milliseconds of work. EndSlice must follow before the body of a commit changes.
func (h *Machine) BeginSlice() {
	h.budget = h.sliceSize()
	h.lastPart = pageKey{}
	h.trimAt, h.lastGroup = h.budget-trimEvery, 0
	h.cache.renewLimit()
	if !h.Stalled() {
		h.stalledBy = 0
	}
}

func (h *Machine) sliceSize() int { return cmp.Or(h.config.Slice, defaultSlice) }

// WorkedLong reports whether much of the present slice is used up.
func (h *Machine) WorkedLong() bool { return h.budget < h.sliceSize()*3/4 }

// EndSlice sends what is left of the slice's output, and leaves the heap in a state that can be stored.
func (h *Machine) EndSlice() {
	if !h.Free() {
		h.commit.detach()
		for _, p := range h.processes {
			if len(p.records) > 0 {
				h.sendUpdate(p, true)
			}
		}
	}
	h.cache.trim()
}

// MayWork reports whether the slice goes on. No pointer to an object or a page outlives a call.
func (h *Machine) MayWork() bool {
	if h.budget < h.trimAt {
		h.trimAt = h.budget - trimEvery
		h.cache.trim()
	}
	return h.budget > 0 && h.stalledBy == 0 && h.err == nil
}

// Advance works until the heap is Free, which it reports, or until the slice ends.
func (h *Machine) Advance() (free bool) {
	before := h.budget
	for !h.Free() && h.MayWork() {
		switch {
		case h.visits.length > 0:
			h.visitNext(&h.visits)
		case h.lateMaps.length > 0:
			h.visitNext(&h.lateMaps)
		case h.drop.underWay:
			h.advanceDrop()
		case h.check.underWay:
			h.advanceCheck()
		case h.commit.sender != 0:
			rest := len(h.commit.rest)
			h.advanceCommit()
			h.earnForBytes(rest - len(h.commit.rest))
		default:
			h.advanceTask()
		}
	}
	h.collector.earn(before - h.budget)
	return h.Free() && h.err == nil
}

func (h *Machine) advanceTask() {
	h.budget -= costOfObject
	t := h.tasks[0]
	p := h.live(t.process)

	switch {
	case p == nil:
	case t.kind == taskPost:
		h.post(t.process, t.frame, t.mayWait)
	case t.kind == taskFinish:
		// A goroutine is about to go on there, and must not find that time has run backwards.
		if p.clock < h.clock {
			h.writerFor(p)
		}
		h.finishUpdate(p)
	default:
		h.tasks[0] = task{kind: taskFinish, process: t.process}
		if t.kind == taskHand {
			h.giveVariables(p)
			h.giveAll(p, t.objects)
		} else if len(t.objects) > 0 {
			h.supplyValues(p, t.objects[0])
		}
		return
	}

	h.tasks[0] = task{}
	h.tasks = h.tasks[1:]
}

// NeedsTick reports whether Tick has something to do.
func (h *Machine) NeedsTick() bool {
	for _, p := range h.processes {
		if p.isBehind() {
			return true
		}
	}
	return h.collector.orphaned > 0
}

// Tick says that about 50 ms have passed. It sends what has waited, and brings the next collection nearer.
func (h *Machine) Tick() {
	if h.collector.orphaned > 0 {
		h.collector.orphaned += orphanedPerTick
	}
	for _, p := range h.processes {
		if p.isBehind() && !h.hasTaskFor(p) {
			h.Post(p.number, nil, false)
		}
	}
}

func (h *Machine) hasTaskFor(p *process) bool {
	for _, t := range h.tasks {
		if t.process == p.number {
			return true
		}
	}
	return false
}
