// Package member is the upper half of a woven program's runtime: it makes the memory, the locks,
// the channels and the goroutines of one process part of a program that runs as several.
//
// An object is shared once a package-level variable, a travelling goroutine or another shared object
// leads to it. The hub keeps all of them, and a process has copies of those that it has pointers to. A
// commit carries all that has changed in this process since the last one. The hub puts the commits into
// one order, and passes each change to the processes that hold its object.
//
// Go's memory model holds because of one rule: whatever lets a goroutine of another process go on
// (a token, a value, a count, a new goroutine) leaves this process in a commit, behind the changes
// that were made before. Goroutines of one process synchronise without any commit. A commit also
// carries the half-done work of goroutines that have released nothing yet; a program without races
// never looks at that.
//
// A log of writes for each goroutine would be slower: it must be emptied at every local Unlock. Only
// copies of a server and members with checkpoints keep one, because half-done work would outlive them: see steps.go.
//
// One lock guards all variables of the package. Its holder only notes what is to be sent; service
// sends it, on the link's goroutine or when the lock is released. What the standard library calls, and the
// methods of upperHalf, take the lock themselves. The others are called with it held, and keep it unless
// their comments say that they may release it: after such a call, anything may have changed.
//
// The package lies below sync and has no write barriers. It must not use generic code from outside
// internal/distgear: the linker would let the program use these instances, too.
//
// A process has one role and one form of objects for life: see roles.go and form.go. Packages image,
// typeinfo, diff and lite have what this package and package copies both need, and know neither.
//
// docs/internals/runtime.md explains the words, and follows a store, a Lock, a send, a go statement and an
// eviction through the files.
//
// # Files
//
// The process and its link:
//
//   - member.go: the lock
//   - roles.go, role_home.go, role_member.go, role_copy.go: what sets the three kinds of process apart
//   - lifecycle.go, features.go, greeting.go: the start and the end; what a new member gets
//   - labels.go: what the processes are called
//   - link.go, service.go: messages from and to the hub; when the process sends
//   - commit.go, notes.go, wakes.go: making commits; what they say beside changes; which processes get one at once
//   - updates.go: applying what the hub sends of them
//   - notices.go: messages to one process that need no commit
//   - pieces.go, blocks.go: large commits; the memory in which messages wait
//
// Shared memory:
//
//   - objects.go, table.go: shared objects; finding them
//   - form.go: how records describe objects; the next two lines have the native form
//   - layout.go, types.go, declarations.go: types as commits need them; sending types; making copies
//   - twins.go, encode.go, decode.go, maps.go, map_keys.go: finding, encoding and applying changes
//   - map_versions.go: finding concurrent writes of a map
//   - lazy.go: large arrays of which the process has only parts
//   - immovable.go: objects that cannot be copied, and their stand-ins
//   - collection.go, survey.go, finalizers.go: letting go of shared objects
//
// Synchronisation:
//
//   - tokens.go: ownership tokens, for locks, atomic words and channels
//   - sums.go, bundles.go: words to which several processes add at once; one token for many mutexes
//   - channel.go, rendezvous.go: the buffer of a channel; channels without one
//   - select.go, waiters.go: sends, receives and selects; the goroutines that wait in them
//   - served.go, served_select.go, served_words.go: operations that home performs for members
//   - trips.go: goroutines that go home for the operations between two tasks
//   - groups.go: wait groups and conditions
//
// Goroutines:
//
//   - tasks.go, sites.go, site_names.go: starting them; their go statements; the names of those
//   - placement.go: the link to package placement
//   - jobs.go, children.go: the helpers of a job; child processes as work
//   - heavy_jobs.go: taking back a job whose data would cost more than its work
//   - anchors.go, homebound.go: what keeps a goroutine, or the whole program, in its process
//   - cgo.go, c_anywhere.go: keeping the users of C at home, and stand-ins for C's memory; C that runs in members
//   - occupancy.go: whether any member has a goroutine
//   - tally.go, results.go, rest.go: their work and cost; resting while spreading does not pay
//   - explain.go, limits.go: the user's table; what has held a go statement back
//   - explain_commands.go: the tables of commands and parallel tests
//
// Survival:
//
//   - families.go, timers.go, effects.go: what would be lost with a member; its timers; effects outside the program
//   - contexts.go: which contexts and deadlines home keeps for a member
//   - joint_steps.go: keeping the writes of a job's helpers for the job's checkpoint
//   - untracked.go: the effects of finalizers, and of other goroutines without a family
//   - checkpoints.go, receipts.go, pauses.go: when checkpoints are taken; outcomes of waits; when they cost too much
//   - bursts.go, haste.go: many small operations with one checkpoint; when a goroutine makes such a burst
//   - capture.go, resume.go, states.go: a goroutine as bytes, and back; what the hub keeps of it
//   - descriptors.go: keeping the numbers of descriptors apart between the processes
//   - files.go, pools.go, lookups.go: its open files; its items of a sync.Pool; reading a sync.Map without a checkpoint
//   - undo.go, undo_maps.go: taking back a step, so that its goroutine can start again elsewhere
//   - recoverable.go: bringing the users of home's clients and timers back before they would be lost
//   - dismissal.go: ending the helpers of such a goroutine, so that it can start again
//   - losses.go, moves.go: where it goes after a loss; draining a member, and work for a vacant one
//
// Copies of a server, of which package copies has the most:
//
//   - boundary.go, boundary_objects.go, boundary_locks.go: what the two packages know of each other
//   - steps.go, locks.go: committing only finished work; locks that survive their holder
//   - guesses.go, kin.go, spares.go: asking for tokens ahead of their use; those of one kind; giving them away
//   - first_reads.go: asking for all read locks of a kind that a copy begins to use
//   - turns.go, holds.go: keeping an owner's turn whole; letting commits wait for a goroutine
//   - stillness.go, stillness_look.go, stillness_obstacles.go, stillness_early_locks.go: standing still for an operator's change
//   - statistics.go: counters to which copies add without a message
//   - retirement.go: leaving the state before shutdown code changes it
//   - abandoned_channels.go: finding the goroutines that wait for one of a dead copy
//   - graft.go: letting an object of the copy's start take the place of a stored one
//
// Paged maps are in package paging, behind boundary_paging.go.
//
// The program's surroundings:
//
//   - streams.go, lines.go: standard output and error; log lines that need no hand-over of their mutex
//   - writes.go, creations.go: small writes to home's files, which travel behind; creating a file without a checkpoint
//   - sightings.go: finding out whether a goroutine has noticed such a file
//   - surroundings.go, godebug.go, changes.go: explanations and clock; GODEBUG; umask, limits and users
//   - mappings.go, mapped_keys.go: read-only mappings, which processes have at one address; keys that outlive theirs
//   - clients.go, timer_channels.go: using home's HTTP transports and databases; receiving from its timers
//   - paths.go, requests.go: whose file a path means; a member's requests for home's files
//   - common.go, commands.go: the folders that all machines mount; child processes on other machines
//
// Go's tools:
//
//   - profile.go, stacks.go: the CPU profile; SIGQUIT
//   - coverage.go: the counters of "go test -cover"
//
// Modes, reports and helpers:
//
//   - verify.go, race.go: changes that no barrier saw; races
//   - invariants.go, survival_invariants.go: broken invariants of the lock, tokens and channels; of families and steps
//   - usage.go, unused.go: how much memory is where; members that had no work
//   - activity.go, activity_traffic.go, activity_report.go: where goroutines run; what moves; home's report of both
//   - progress.go, progress_load.go, progress_report.go: the tasks of each pool; how busy each process is; their report
package member

import "runtime"

// Durations, in nanoseconds.
const (
	microsecond = 1000
	millisecond = 1000 * microsecond
)

// upperHalf receives the calls of package runtime.
type upperHalf struct{}

func init() { runtime.DGUpper = upperHalf{} }

var (
	mutex = new(paddedMutex)
	self  uint32 // the number of this process
)

// paddedMutex has cards of its own, so that it is always locked by the fast path.
type paddedMutex struct {
	_    [runtime.DGCardSize]byte
	word uint32 // a copy reads the next word too
	_    [runtime.DGCardSize]byte
}

// lock takes the lock. From then on the runtime's hooks ignore the goroutine, so that the package's
// own channels, maps and go statements do not lead back into it.
func lock() {
	runtime.DGSetInside(true)
	runtime.DGLock(&mutex.word)
}

// unlock sends what cannot wait, and releases the lock.
func unlock() {
	if this, _ := runtime.DGPanicking(); this {
		holdForPanic()
	}
	release()
	runtime.DGSetInside(false)
}

// release is unlock for a goroutine that stays within this package.
func release() {
	// Pieces must not wait at the hub while other goroutines have the lock.
	if draft.hubKeepsPieces {
		commit()
		write()
	}
	if schedule.now {
		serviceOnTheWay()
	}
	tokens.noteEndOfUse()
	runtime.DGThawMaps()

	if settings.verify {
		checkInvariants()
	}
	runtime.DGUnlock(&mutex.word)
}

// releaseToWait releases the lock for a goroutine that is going to wait, and to lock again.
func releaseToWait() {
	if this, _ := runtime.DGPanicking(); this {
		schedule.heldUntil = 0 // what the goroutine waits for may depend on what is held back
	}
	release()
}

// park releases the lock, waits for a semaphore, and takes the lock again.
func park(semaphore *uint32) {
	releaseToWait()
	runtime.DGPark(semaphore)
	lock()
}

func (upperHalf) Lock() { lock() }

// Unlock follows the runtime's operation on a word.
func (upperHalf) Unlock() {
	if bursts.addingTo != nil {
		bursts.noteAddition(runtime.DGLatestAddition)
	}
	if steps.wordUnderWay != nil {
		endChangeOfWord()
	}
	unlock()
	NoteEndOfOperation()
}
