package copies

// This file records duties: the closures that another copy, the heir, runs if this one ends first. The statements in
// inherit: make them: see runtime/distgear_duties.go. Two rules make a death look like no more than a delay.
//
//   - A duty is stored in the commit that has the changes which it is to undo.
//   - It is removed in the commit that has the changes which it makes.
//
// Both come from holds: see member/holds.go. If a hold ends early, a commit has only the first changes of a duty. That
// commit also says that the duty has begun, and an heir then reports it. To run it again would count twice.
//
// To take checkpoints of goroutines, as members do, would need no list of statements. But a checkpoint fits one build, and
// an upgrade is the most common end of a copy.

import (
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A duty is the record of a closure. The lock guards it, but for older and outer, which belong to its goroutine.
type duty struct {
	storedDuty
	id uint64 // unique among all copies

	table               *dutyTable // nil once it has ended, and for one that stays in this copy
	isStored, isChanged bool       // the table has an entry for it; the table lists it for the next commit
	isInherited, isSeed bool
	isFiring, hasEnded  bool // a goroutine runs its timer's function; it is done with
	isOnLastTry         bool // see beginLastTry

	place int // its index in the queue of timers, plus 1; 0: it is not queued

	older *duty // the next of its goroutine's chain
	outer *duty // what the goroutine was carrying out when it began this one

	ofOpening []*duty // of a sleeper that has not begun: see isInOpening
}

func (d *duty) kind() runtime.DGDutyKind { return runtime.DGDutyKind(d.Kind) }

// A dutyBook receives the calls of package runtime. Its tables are nil before the join, and in a state without duties.
type dutyBook struct {
	urgent, timed *dutyTable   // the copy's own
	tables        []*dutyTable // those, and the inherited ones
	made          uint64
	hasStoredAny  bool

	seeds []*duty // see duty_seeds.go
}

var duties dutyBook

func (b *dutyBook) newDuty(site string, kind runtime.DGDutyKind, f func()) *duty {
	b.made++
	return &duty{id: protocol.ID(thisCopy.number, b.made), storedDuty: storedDuty{Site: site, Kind: uint8(kind), Run: f}}
}

// tableFor returns the copy's own table for a duty.
func (b *dutyBook) tableFor(d *duty) *dutyTable {
	if d.kind() == runtime.DGTimed || d.kind() == runtime.DGSleeper {
		return b.timed
	}
	return b.urgent
}

// record stores a new duty of the calling goroutine. What shutdown code begins stays in its copy.
func (b *dutyBook) record(d *duty) {
	if runtime.DGAwaitsJoin.Load() {
		b.noteSeed(d)
		return
	}
	if b.urgent == nil || answers.hasRetired || runtime.DGShutsDown() {
		return
	}

	hadGap := runtime.DGNoteRecord()
	if hasProvisionalDuty(d.Site) {
		member.Hold(false) // the caller ends that one next, and no commit may have both
	} else if hadGap {
		warnOnce(image.DescribeCaller() + " is reached after its goroutine has changed the state and then waited or worked for long. If that change needs this statement, " +
			"the change stays in the state if the copy dies in between; `distgear check` names the entry of inherit: with since that prevents that")
	}
	d.moveTo(b.tableFor(d))
	noteChangeOfDuty()
}

// hasProvisionalDuty reports whether an entry with since has covered the calling goroutine up to a statement.
func hasProvisionalDuty(site string) bool {
	for d := (*duty)(runtime.DGDebtsOfCaller().Newest); d != nil; d = d.older {
		if statement, isProvisional := stringslite.CutSuffix(d.Site, ".since"); isProvisional && statement == site {
			return true
		}
	}
	return false
}

// noteChangeOfDuty follows what the program has done to a duty, and an heir must not miss or repeat.
func noteChangeOfDuty() {
	answers.Changed()
	if paying := runtime.DGDebtsOfCaller().Paying; paying != nil {
		member.Hold(false)
		answers.ChangedFor(paying)
	}
	member.HoldForStep()
}

// Owe records a duty in the chain of the calling goroutine.
func (b *dutyBook) Owe(site string, kind runtime.DGDutyKind, f func()) unsafe.Pointer {
	member.Lock()
	defer member.Unlock()

	d := b.newDuty(site, kind, f)
	d.Chain = d.id
	if older := (*duty)(runtime.DGDebtsOfCaller().Newest); older != nil {
		d.Chain, d.Depth = older.Chain, older.Depth+1
	}
	d.enterChain()

	if j := (*job)(runtime.DGDebtsOfCaller().Job); j == nil || !j.isInOpening() {
		b.record(d)
	} else if own := j.duties[0]; own.kind() == runtime.DGSleeper {
		own.ofOpening = append(own.ofOpening, d)
	}
	return unsafe.Pointer(d)
}

func (d *duty) enterChain() {
	debts := runtime.DGDebtsOfCaller()
	d.older, debts.Newest = (*duty)(debts.Newest), unsafe.Pointer(d)
}

// Latest takes no lock.
func (*dutyBook) Latest(site string) unsafe.Pointer {
	for d := (*duty)(runtime.DGDebtsOfCaller().Newest); d != nil; d = d.older {
		// An earlier build may have had another name for the statement that an heir resumes.
		if d.Site == site || d.isInherited && d.kind() == runtime.DGResumed && d.outer == nil {
			return unsafe.Pointer(d)
		}
	}
	return nil
}

// Begin takes no lock.
func (*dutyBook) Begin(record unsafe.Pointer) { (*duty)(record).begin() }

// begin makes the calling goroutine's next change the beginning of the duty.
func (d *duty) begin() {
	debts := runtime.DGDebtsOfCaller()
	for paying := (*duty)(debts.Paying); paying != nil; paying = paying.outer {
		if paying == d {
			return
		}
	}

	d.outer = (*duty)(debts.Paying)
	setPaying(d)
}

func setPaying(d *duty) {
	debts := runtime.DGDebtsOfCaller()
	debts.Paying, debts.PaysOnce = unsafe.Pointer(d), d != nil && d.kind() != runtime.DGLooper
}

// ChangedFor implements member.Guard.
func (*answerGate) ChangedFor(record unsafe.Pointer) {
	for d := (*duty)(record); d != nil; d = d.outer {
		if d.HasBegun || d.kind() == runtime.DGLooper {
			continue
		}
		d.HasBegun, d.Run = true, nil
		d.save()

		// No heir starts this goroutine again, so its deferred calls need entries of their own.
		for _, deferred := range d.ofOpening {
			if !deferred.hasEnded && d.table != nil {
				deferred.moveTo(duties.urgent)
			}
		}
		d.ofOpening = nil
	}
}

// End follows the closure of a duty, or its goroutine's giving it up.
func (*dutyBook) End(record unsafe.Pointer) {
	member.Lock()
	defer member.Unlock()
	(*duty)(record).end()
}

func (d *duty) end() {
	debts := runtime.DGDebtsOfCaller()
	if debts.Paying == unsafe.Pointer(d) {
		setPaying(d.outer)
	}
	for link := (**duty)(unsafe.Pointer(&debts.Newest)); *link != nil; link = &(*link).older {
		if *link == d {
			*link = d.older
			break
		}
	}

	// The shutdown ends goroutines that a successor still needs, and that have changed nothing.
	hasChanged := d.HasBegun || runtime.DGCurrentHolder().Holds() || runtime.DGStepIsOpen()
	if d.hasEnded = true; shutdown.signal == 0 || hasChanged && !runtime.DGShutsDown() {
		if d.HasBegun && d.table != nil {
			answers.Changed() // an exit must wait for the removal, or the heir would report a loss
		}
		d.moveTo(nil)
	}
	member.HoldForStep()
}
