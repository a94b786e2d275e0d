package copies

// This file parks the duties that no heir can run: one that kills its heirs, and one whose code this build lacks. A parked
// duty stays in the table of its heir. Another build, which may have mended it, tries again when it inherits it. So does
// one that finds the last crash of another.
//
// A copy that panics or exits in an inherited duty names it as the culprit. One that is killed, or runs out of memory or
// stack, cannot. Then all duties that were on trial are suspects.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// Three crashes park a duty, or five deaths without a known cause. Those may be an operator's, and hit it by chance.
const (
	strikesOfCrash = 5
	strikesOfDeath = 3
	mostStrikes    = 15
)

// mostParkedOneByOne is the number of duties of one statement that each get their own heirs to kill. With so many, the
// fault is the statement's, and a backlog of thousands would keep the service down.
const mostParkedOneByOne = 3

// A parkingLot counts the parked duties by their sites.
type parkingLot struct {
	killers, unknown map[string]int
	justKilled       map[string]bool // the sites that the tables which are being read blame for a death
	hasNews          bool
}

var parking = parkingLot{killers: map[string]int{}, unknown: map[string]int{}, justKilled: map[string]bool{}}

// beginTrial precedes the start of an inherited duty, and awaitTrials must follow.
func (d *duty) beginTrial() {
	d.IsOnTrial = true
	d.save()
}

// passTrial follows the arrival of a duty at a wait that may last for days.
func (d *duty) passTrial() {
	if d.IsOnTrial {
		d.IsOnTrial, d.HasPassed = false, true
		d.save()
		d.endLastTry()
	}
}

// beginLastTry lets a duty that another build has parked count as parked until it has ended or passed its trial. If this
// copy dies of it too, there may be no heir to park it again, and the hub must go on reporting it.
func (d *duty) beginLastTry() {
	t := duties.urgent
	if t.Parked == 0 {
		t.ParkedSite = d.Site
	}
	d.isOnLastTry, t.Parked, t.hasChangedRoot = true, t.Parked+1, true
}

func (d *duty) endLastTry() {
	if !d.isOnLastTry {
		return
	}

	t := duties.urgent
	d.isOnLastTry, t.Parked, t.hasChangedRoot = false, t.Parked-1, true
	if !answers.hasRetired {
		member.CommitSoon()
	}
}

// awaitTrials releases the lock until the hub has the trials that have begun.
func awaitTrials() {
	answers.Changed()
	answers.awaitConfirmation()
}

// blame tells the next heir that this copy crashes in the duty of the calling goroutine's job. That needs no commit, which
// would also store what the duty has done by half.
func blame() {
	d := (*job)(runtime.DGDebtsOfCaller().Job).duties[0]
	if !d.isInherited || answers.hasRetired {
		return
	}

	var records protocol.Writer
	for _, t := range duties.tables {
		t.Culprit = d.id
		t.writeRoot(&records)
	}
	member.SendRecords(records)
	member.Flush()
}

// keeps judges a duty that has just been read. It reports whether it has parked or discarded the duty.
func (p *parkingLot) keeps(d *duty) bool {
	before := d.Strikes
	d.countStrikes()
	if d.id == d.table.blamed || before < mostStrikes && d.Strikes >= mostStrikes {
		p.justKilled[d.Site] = true
	}
	if d.ParkedBy == "" && d.Strikes >= mostStrikes && d.table.hasOnlyOthersFailed() {
		d.Strikes = mostStrikes - 1
		rememberFailed(d.table.failed)
	}

	isUnknown := d.kind() > runtime.DGLooper || d.captures(isUnknownFunction)
	switch {
	case !isUnknown && d.Strikes < mostStrikes && d.ParkedBy != symbols.buildName():
		if d.ParkedBy = ""; d.Strikes == mostStrikes-1 {
			d.beginLastTry()
		}
		return false
	case upgradeRules.Drops(d.Site):
		d.moveTo(nil)
	case isUnknown:
		p.park(d, p.unknown)
	default:
		p.park(d, p.killers)
	}
	return true
}

func (d *duty) countStrikes() {
	culprit := d.table.blamed
	switch {
	case d.ParkedBy != "" && d.ParkedBy != symbols.buildName():
		d.Strikes = min(d.Strikes, mostStrikes-1)
	case d.ParkedBy != "":
	case d.id == culprit:
		d.Strikes += strikesOfCrash
	case d.IsOnTrial && culprit == 0:
		d.Strikes += strikesOfDeath
	case d.HasPassed && culprit == 0:
		d.Strikes = 0 // only deaths in a row count against a duty that lasts for months
	}
	d.IsOnTrial, d.HasPassed = false, false
}

// hasOnlyOthersFailed reports whether an inherited table is known to come from the deaths of other builds alone.
func (t *dutyTable) hasOnlyOthersFailed() bool {
	return t.failed != "" && stringslite.Index(";"+t.failed, ";"+symbols.buildName()+";") < 0
}

// rememberFailed passes the names of builds on to the next heir. Without them, two faulty builds would take turns for ever.
func rememberFailed(builds string) {
	for _, t := range duties.tables {
		if stringslite.Index(t.Builds, builds) < 0 {
			t.Builds, t.hasChangedRoot = t.Builds+builds, true
		}
	}
}

func isUnknownFunction(closure unsafe.Pointer) bool {
	return runtime.DGFind(closure).Size >= wordSize && *(*unsafe.Pointer)(closure) == codeOfUnknownFunction()
}

func (p *parkingLot) park(d *duty, bySite map[string]int) {
	d.endLastTry()
	d.ParkedBy = symbols.buildName()
	d.moveTo(duties.tableFor(d))
	bySite[d.Site]++
	p.hasNews = true

	t := d.table
	t.Parked, t.ParkedSite, t.hasChangedRoot = t.Parked+1, d.Site, true
}

// parkSiblings parks the duties of a job whose statements have killed too many heirs, and now another. It reports whether
// any is left. Three that were parked long ago must not keep all later clients of their statement from being removed.
func (p *parkingLot) parkSiblings(j *job) bool {
	j.duties = lite.Filter(j.duties, func(d *duty) bool {
		if p.killers[d.Site] < mostParkedOneByOne || !p.justKilled[d.Site] {
			return true
		}

		// The program may have stopped or reset a timer since it was read.
		if !d.hasEnded && d.place == 0 {
			timers.forgetState(d)
			p.park(d, p.killers)
		}
		return false
	})
	return len(j.duties) > 0
}

// report follows the reading of tables.
func (p *parkingLot) report() {
	clear(p.justKilled)
	if !p.hasNews {
		return
	}
	p.hasNews = false

	for site, count := range p.killers {
		warnOnce("inherited work of " + site + " has crashed the copies that ran it, and is parked (" + lite.Decimal(count) + " in all). " +
			"The next build that inherits it tries again; to discard it, list " + site + " in dropped: in distgear.yaml")
	}
	for site, count := range p.unknown {
		warnOnce("this build lacks the code for inherited work of " + site + ", which is parked (" + lite.Decimal(count) + " in all). " +
			"It runs when a build with that code inherits it; to discard it, list " + site + " in dropped: in distgear.yaml")
	}
}
