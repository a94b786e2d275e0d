package proto

import "github.com/distgear/distgear/internal/base/binenc"

// A Level is a feature level: it says what a hub understands, or what all hubs of a cluster do. Each
// level includes those below it. Zero means that it is not known. See docs/adr/feature-level.md.
type Level uint8

// The levels. A change that an older replica would drop, or apply differently, needs a new one.
const (
	// LevelFirst has locks, maps, queues, executors, durable runs and the other objects of the first release.
	LevelFirst Level = 1 + iota
	// LevelTransactions adds transactions, tuple spaces, durable woven programs and the traces of tasks.
	LevelTransactions
	// LevelHistory adds numbers that stay unique after a restore, expiry in slices, lenient patterns and
	// the versions of runs. It is the first level that hubs state.
	LevelHistory
	// LevelHeap adds the heaps of durable woven programs.
	LevelHeap
	// LevelCopies adds the states that copies of a server share.
	LevelCopies
	// LevelCheckpoints adds the checkpoints of goroutines in durable woven programs.
	LevelCheckpoints
	// LevelRetention adds the archive of ended runs and tasks, runs that wait for children and workers without
	// an owner, folded journals, deposited outcomes, and schedules that wait for a worker.
	LevelRetention
	// LevelDeploys adds nested durable tasks, slots for each call of Work, tasks that run alone after a loss,
	// limits that last while their node is attached, sizes that change, and exact numbers in patterns.
	// From it on, all nodes that have a destroyed object open are notified, and durable woven programs may send notices.
	LevelDeploys
	// LevelWorkflows adds the labels, statuses, replies and continuations of runs, the limits of events and actions,
	// debounced raises, work that transactions enqueue, and the retry policies and progress of long attempts.
	LevelWorkflows
	// LevelStateTools adds what operators do with the state of copies: changes by path, imports, and the reports of copies.
	LevelStateTools
	// LevelChecks adds the digests that replicas compare, quarantines, and bounds in bytes on open work.
	LevelChecks
	// LevelStrict adds the rules by which the ledger refuses a wrong result or a loss. See
	// docs/reference/hubs/feature-levels.md.
	LevelStrict

	// MinLevel is the lowest level of hubs, nodes and builds that this program works with. Lower levels occur only in
	// stored data.
	MinLevel = LevelChecks
	// MaxLevel is the highest level that this program understands.
	MaxLevel = LevelStrict
)

// MinRelease is the first release that has MinLevel, for messages.
const MinRelease = "0.5.0"

// AppendCluster appends an EntryCluster. With a termBegan of 0 it only raises the level.
func AppendCluster(b []byte, level Level, termBegan int64) []byte {
	return AppendClusterFields(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), level, termBegan)
}

// Room is the writer's verdict on the room for ended runs and tasks.
type Room uint8

// The verdicts.
const (
	RoomEnough Room = 1 + iota
	RoomFull        // executors refuse new IDs
	RoomShed        // they drop some ended tasks whose IDs were generated
)

// AppendRoom appends an EntryCluster with a verdict.
func AppendRoom(b []byte, verdict Room) []byte {
	return binenc.AppendUintField(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), TagRoom, uint64(verdict))
}

// AppendStored ends a session's entry with the highest Stamp that the session knows to be in the log.
func AppendStored(entry []byte, stamp uint64) []byte {
	var room [16]byte
	return AppendTrailer(entry, binenc.AppendUintField(room[:0], TagStored, stamp))
}

// Stored returns the stamp from AppendStored, or 0 if the entry has none.
func (e *Entry) Stored() uint64 { return binenc.UintField(e.Extension(), TagStored) }

// ClusterFields returns the level and the beginning of a term from an extension.
func ClusterFields(extension []byte) (level Level, termBegan int64) {
	return Level(min(binenc.UintField(extension, TagLevel), 255)), int64(min(binenc.UintField(extension, TagTermBegan), maxTermBegan))
}

// maxTermBegan keeps numbers that are derived from a wrong clock below 1<<53. It is in the year 2090.
const maxTermBegan = 3_800_000_000_000

// AppendClusterFields is the inverse of ClusterFields.
func AppendClusterFields(extension []byte, level Level, termBegan int64) []byte {
	return binenc.AppendUintField(binenc.AppendUintField(extension, TagLevel, uint64(level)), TagTermBegan, uint64(termBegan))
}
