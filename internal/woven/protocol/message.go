// Package protocol defines the messages between the processes of a woven program and their hub.
//
// A process has one ordered, reliable stream to the hub. The hub puts the messages of all
// processes into one order, and keeps their shared objects: see records.go.
//
// The files in Source import nothing, because they are also compiled into the standard library of
// woven programs, below package sync.
package protocol

// Home is the number of the process that runs the program's init functions and main. The other
// processes are members, numbered from 2. A number is never used twice in one run.
const Home = 1

// Kind says what a Message means, and which of its fields count.
type Kind uint8

// The kinds of messages. Their numbers are stored in the ledger.
const (
	// Welcome is the first message to a process. Process is its number.
	Welcome Kind = iota + 1

	// Joined tells every other process that Process has joined. Home answers with a Greeting.
	Joined

	// Greeting carries the run's settings (Body) from home to the new member Process, where it is
	// the message after Welcome. It stands for what home has sent to all up to the Greeting, and
	// the others up to the Joined. The hub holds back all else that is meant for the member, and
	// sends it behind the Greeting. Only Leave and End do not wait.
	Greeting

	// Commit has the effects of a process and takes effect as a whole, in this order: Body, unless
	// empty, goes unread to all other processes, as a Commit with the sender in Process; then Seen,
	// Checkpoints, Starts, Finished and Releases count. A process that dies leaves nothing but its commits.
	// Its Write, Count and Needs say how soon the others must get it: see SetWakes and Listen.
	Commit

	// Want asks for the token Key: to read, or with Write to have it alone. A Want to write waits
	// until the token meets one of Needs. Repeated Wants of one process add up. The hub ignores a
	// Want for what the process has: the Want has crossed the Grant.
	Want

	// Grant gives the token Key. With Write it ends all Wants of the process for that token, and
	// otherwise the one to read. Process is the token's last writer.
	Grant

	// Recall asks the writer of Key to release the token once it meets one of Needs; if a process
	// wants to read, they include Always. Without Write the writer may stay a reader. Recalls add
	// up, and a process that is not the writer ignores them.
	Recall

	// Invalidate asks a reader of Key to release the token. A reader never does so unasked, and
	// is granted nothing for Key until it has answered.
	Invalidate

	// Start hands the goroutines in Starts to a process.
	Start

	// Idle says that a process with Count processors wants goroutines, or with Count 0 that it no
	// longer does. The hub passes it to all others with the sender in Process, and to those that
	// join later. When the hub sends a Start to an idle process it tells all others Count 0.
	Idle

	// Left tells every other process that Process is gone, after its last commit.
	Left

	// Sync comes back to its sender, with its Count, once all earlier messages have taken effect.
	Sync

	// Stuck says that a process cannot go on unless a message arrives. Count is the number of
	// messages that it has received, Welcome included. When all processes have said so about all
	// that was sent to them, the program is deadlocked and ends with exit code 2.
	Stuck

	// Leave asks a member to exit, with code 0, as soon as nothing would be lost with it.
	Leave

	// End ends the program with the exit code Count. Any process may send it; the hub sends the
	// first one to all. Home writes Body to its standard error, and each process exits.
	End

	// Forget tells the hub that no process will name the objects with the IDs in Finished again.
	// Only the logs of release 0.2.0 have it, whose builds kept their objects without the hub's heap.
	Forget

	// Store is a request of home to the run's store, or the answer with the same Count; see
	// store.go. Answers are outside the one order, and Stuck does not count them.
	Store

	// Report carries home's Usage and, with ModeWatched or ModeProgress, its Activity: about once a second while
	// those change, and an Activity also at the program's end.
	Report

	// Changes is a Commit whose Body is records for the hub's heap. They follow the sender's pieces.
	Changes

	// Piece has records (Body) for the section Count of the sender's next Changes.
	Piece

	// Update has the records (Body) that concern its receiver, with notes from Process. With Write it
	// goes on in the next Update, and must let no goroutine go on before that.
	Update

	// Names adds entries to the catalogue of a state, in which copies of different builds agree on numbers for
	// types, fields and functions. Body is one Bytes after the other. The hub reads none, leaves out those that
	// it has, and sends the rest to all copies. The sender may be amid the pieces of a commit.
	Names

	// Enter asks for the turn to join, which one copy has at a time. The hub answers with an Enter whose Body
	// has one Root after the other, and whose Finished has the numbers of all copies; a hub of release 0.3.0 leaves that
	// empty. With Write, the sender ends its turn, as its loss does. A copy that has joined may take further turns.
	Enter

	// Lease goes from its launcher to a copy. The hub will not count the copy as lost before the time Count of
	// the machine's monotonic clock, in nanoseconds. That clock stops while the machine is suspended, so
	// Key.Object, unless 0, is the same time since 1970. The copy sends it back, to show that it is alive. A copy
	// that gets none before it joins needs none: its hub loses no process that has not exited. On the way back, the Body may
	// be a Diagnosis. A copy that waits for clients before it has joined sends one more, with Write.
	Lease

	// Notice carries a Body to the process Process, which gets it with the sender in Process. The hub neither reads
	// nor keeps it, and drops it if that process is gone. It is in the one order, but is no commit, and leaves an
	// idle process idle.
	Notice

	// Retire follows the last commit of a copy whose shutdown code is about to change the state. The hub frees the
	// copy's tokens and passes its turn on, as after a loss. The copy gets no more changes, and may only fetch what it
	// lacks of large maps and arrays.
	Retire

	// Role, from a copy with ActiveOne, has its Phase as Count. Such a copy sends no Enter. It gets one when it has
	// stood by and all other copies that have joined are gone, and keeps that turn until it is lost or retires.
	//
	// The hub's Role goes to those copies whenever it may have changed. Process is the active copy or 0, and Count is
	// the number of copies that serve all at once. Body has two Bytes: the Door of the active copy, and that of the
	// standby that would follow it. With Write it says nothing but that the receiver is to hand its role over.
	Role
)

// Needs is a set of conditions that the object behind a token may meet. The hub only compares sets.
type Needs uint8

// The conditions.
const (
	Always     Needs = 1 << iota // met in every state
	Unowned                      // met by every token that has no writer
	Unlocked                     // a mutex is not locked
	CanReceive                   // a channel has a value or is closed
	CanSend                      // a channel has room or is closed

	// Every word meets these. They tell its writer what the token is wanted for.
	Adding  // an addition whose result is unused
	Loading // a load of a word to which the token's readers may add

	// Everything is what a token meets when its writer has died. A Grant that comes too early is
	// harmless, since the process looks for itself.
	Everything Needs = 0xff
)

// Key names a token: the right to use a channel, or a word of memory atomically. A token has one
// writer or any number of readers. Its first writer is the maker of the object.
type Key struct{ Object, Offset uint64 }

// makerShift is the number of bits of an ID that count within one process.
const makerShift = 40

// ID returns the identity of the nth object or goroutine that a process has made.
func ID(process uint32, n uint64) uint64 { return uint64(process)<<makerShift | n }

// Maker returns the process that made an ID.
func Maker(id uint64) uint32 { return uint32(id >> makerShift) }

// Release gives a token back. A writer may do so unasked.
type Release struct {
	Key      Key
	KeepRead bool  // a writer stays a reader
	Meets    Needs // from a writer: what the token meets until its next writer releases it
}

// Goroutine describes a goroutine that the hub keeps track of until it is Finished. If its process
// dies, the hub sends it to home, unless it is Seen or Pinned: then the program ends.
type Goroutine struct {
	ID     uint64
	To     uint32 // the process to run in; if that is gone, it counts as having died there
	Pinned bool   // it can run nowhere else
	Name   string // function, file and line
	Body   []byte
}

// Message is one message in either direction. Fields that its Kind does not mention are zero.
type Message struct {
	Kind    Kind
	Process uint32
	Count   uint64
	Key     Key
	Write   bool
	Needs   Needs
	Body    []byte

	// Seen lists, by ID and Name, goroutines of the sender that have had an effect, so that they
	// cannot start again. The hub need not have heard of them before.
	Seen     []Goroutine
	Starts   []Goroutine
	Finished []uint64 // IDs; the hub ignores those that it does not know
	Releases []Release

	// Checkpoints lists, by ID, Name and Body, goroutines of the sender that can go on elsewhere. Each makes
	// or replaces the hub's record, and cancels an earlier Seen. With Pinned, Body is instead appended to
	// that of the record, unless there is none or it is Seen. The same commit has a RecordCarry with all
	// objects that the record then names, and does not list the goroutine in Seen.
	Checkpoints []Goroutine
}

// SetWakes says that a Commit lets goroutines go on only in some processes, which may include the
// sender. The hub sends those all that it has for them. For the others it may keep the Body back for
// a moment, until it has a message that they wait for. Without SetWakes a Commit wakes all.
//
// The list travels at the end of Finished, which must be complete. Process numbers are no IDs, so
// a hub that does not know of the list ignores it, and sends everything at once.
func (m *Message) SetWakes(processes []uint32) {
	m.Write, m.Count = true, uint64(len(processes))
	for _, process := range processes {
		m.Finished = append(m.Finished, uint64(process))
	}
}

// Wakes returns the list of SetWakes, or reports that the Commit wakes all.
func (m *Message) Wakes() (processes []uint64, all bool) {
	if !m.Write || m.Count > uint64(len(m.Finished)) {
		return nil, true
	}
	return m.Finished[uint64(len(m.Finished))-m.Count:], false
}

// The Needs of a Commit. With neither, the hub goes on as before.
const (
	// Listen makes every message wake the sender. Other processes cannot know what the sender waits for.
	Listen Needs = 1 + iota
	StopListening
)
