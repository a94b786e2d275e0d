package status

// This file judges a state for `distgear doctor`. Scripts rely on its exit code, so a finding is something that an
// operator must mend, and that ends by itself once it is mended. All else is a note.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
)

const (
	// stuckAfter is a wait for a lock that is longer than the default lease, after which a dead holder's locks are free.
	stuckAfter = 15 * time.Second

	// fewestRepeatedCrashes makes the third crash in a row a finding.
	fewestRepeatedCrashes = 2

	// A copy that has crashed is missed from replacementTime after its crash until missedFor. By then it may have been
	// killed on purpose.
	replacementTime = 30 * time.Second
	missedFor       = time.Hour

	// slowAfter is well above the ten seconds for which a single slow commit shows in Copy.Confirm.
	slowAfter = 30 * time.Second
)

// A Finding is a shared.Finding.
type Finding struct {
	Code string `json:"code"`
	What string `json:"what"`
	Do   string `json:"do"`
}

// An examination adds the findings about one state to a Health.
type examination struct {
	health  *Health
	now     time.Time
	copies  *StateCopies
	figures *StateFigures
}

// report adds a finding or a note. what continues the name of the state.
func (e *examination) report(isProblem bool, code, what, do string) {
	list := &e.health.Notes
	if isProblem {
		list = &e.health.Findings
	}

	if len(*list) == maxFindings {
		e.health.More = true
		return
	}
	*list = append(*list, Finding{code, fmt.Sprintf("state %q %s", e.copies.Name, what), do})
}

// command returns a command about the state. A name that a shell or a terminal would interpret is left out.
func (e *examination) command(verb, rest string) string {
	name := e.copies.Name
	if strings.HasPrefix(name, "-") || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_./") != "" {
		name = "NAME"
	}
	return "`" + strings.TrimSpace("distgear state "+verb+" "+name+" "+rest) + "`"
}

func (e *examination) checkLocks() {
	for _, awaited := range e.figures.Locks {
		if awaited.Wait < stuckAfter {
			continue
		}

		l := awaited.lock
		what := fmt.Sprintf("has a lock, %s, for which goroutines wait (%d, for up to %v)", l.Name, awaited.Waiting, awaited.Wait.Round(time.Second))
		do := e.command("locks", "--held") + " lists the holders and waiters"
		if len(l.Holders) > 0 {
			what += "; " + l.Holders[0].describe()
			culprit := e.copies.findCopy(e.copies.lastHolder(l).Process)
			do = "kill " + culprit.describe() + ", which frees its locks and undoes its unfinished critical sections; " + do
		}
		if l.Deadlock {
			what += "; this is a deadlock"
		}
		e.report(true, "stuck-lock", what, do)
	}
}

// lastHolder follows the holder of a lock to the one that it waits for, and so on. l must have a holder.
func (s *StateCopies) lastHolder(l *LongLock) LockHolder {
	holder := l.Holders[0]
	for range s.Held { // which also ends a deadlock
		i := slices.IndexFunc(s.Held, func(other LongLock) bool { return other.ID == holder.WaitsFor })
		if i < 0 || len(s.Held[i].Holders) == 0 {
			break
		}
		holder = s.Held[i].Holders[0]
	}
	return holder
}

func (h *LockHolder) describe() string {
	if h.Goroutine == 0 {
		return fmt.Sprintf("its holder, in the copy %s, %s", h.Copy, h.Doing)
	}

	text := fmt.Sprintf("goroutine %d of the copy %s has locked it at %s", h.Goroutine, h.Copy, cmp.Or(h.LockedAt, "an unknown place"))
	if h.Doing == HolderHasEnded {
		return text + ", and has ended"
	}
	return fmt.Sprintf("%s, and is now at %s (%s)", text, cmp.Or(h.NowAt, "an unknown place"), h.Doing)
}

func (c *CopyIdentity) describe() string {
	switch {
	case c.Name == "":
		return "the holder's copy"
	case c.Name == nameOfProcess(c.Process) && c.PID == 0: // "process 2" would read like a process ID
		return fmt.Sprintf("the copy of build %s that is listed as %q (that is not its process ID, which it does not report)", c.Build, c.Name)
	case c.Host == "" || c.PID == 0:
		return "the copy " + c.Name
	}
	return fmt.Sprintf("the copy %s (process %d on %s)", c.Name, c.PID, c.Host)
}

func (e *examination) describeEnd(end *CopyEnd) string {
	return fmt.Sprintf("%s has ended %v ago (%s)", end.describe(), e.now.Sub(end.At).Round(time.Second), end.Describe())
}

func (e *examination) checkCrashes() {
	if e.figures.RepeatedCrashes < fewestRepeatedCrashes {
		return
	}

	latest := &e.copies.Ends[slices.IndexFunc(e.copies.Ends, func(end CopyEnd) bool { return end.IsCrash() })]
	e.report(true, "crashing",
		fmt.Sprintf("has copies that crash repeatedly (%d in %.0f minutes); %s", e.figures.Crashes, crashWindow.Minutes(), e.describeEnd(latest)),
		"read that copy's output; "+e.command("copies", "--ended")+" lists the others. If a value is the cause, remove it with "+
			e.command("delete", "PATH")+" or edit it with `state set`; if a build is, roll it back")
}

// checkPresence reports a state that lacks a copy or a standby. That is a problem only if a crash has caused it.
func (e *examination) checkPresence() {
	s, f := e.copies, e.figures

	var history string
	var isMissed bool
	if len(s.Ends) > 0 {
		last := &s.Ends[0]
		history = "; " + e.describeEnd(last)

		// Copies with these roles are in the middle of a start or a handover.
		age := e.now.Sub(last.At)
		isMissed = last.IsCrash() && age >= replacementTime && age < missedFor && s.count(Joining, Draining, Retired) == 0
	}

	switch {
	case !s.Exists && !isMissed: // a state without roots ends with its last copy
	case f.Serving == 0:
		e.report(isMissed, "no-copy", "has no copy that serves"+history,
			"start a copy; "+e.command("copies", "--ended")+" shows how the last ones ended. If the state is not needed, "+e.command("drop", "")+" deletes it")
	case f.WantsStandby && f.Standbys == 0:
		e.report(isMissed, "lone-copy", "has no standby: if its active copy ends, nothing serves"+history,
			"start another copy; if "+e.command("copies", "")+" lists one, its /readyz says why it is not ready")
	}
}

func (e *examination) checkConfirmations() {
	slow := slices.DeleteFunc(slices.Clone(e.copies.Copies), func(c Copy) bool { return c.confirmation() < slowConfirmation })
	if len(slow) == 0 {
		return
	}

	worst := slices.MaxFunc(slow, func(a, b Copy) int {
		return cmp.Or(cmp.Compare(a.slowFor, b.slowFor), cmp.Compare(a.confirmation(), b.confirmation()))
	})
	e.report(worst.slowFor >= slowAfter, "slow",
		fmt.Sprintf("is slow: the changes of %s wait %v for the hub's confirmation, and so do its clients", worst.describe(), worst.confirmation().Round(time.Millisecond)),
		"check the disks and the CPU of the hubs, and the network between them and that copy; "+e.command("copies", "--json")+" has the times of each copy")
}

// checkGrowth makes only a note, since many a state is meant to grow.
func (e *examination) checkGrowth(grownFrom int64) {
	if grownFrom > 0 {
		e.report(false, "growing",
			fmt.Sprintf("has grown on each of the last %d days, from %s to %s", growthDays, bytesize.Format(grownFrom), bytesize.Format(e.figures.Size)),
			"look for a collection from which the program never deletes, with "+e.command("show", "--limit 1")+"; `state delete` removes an entry")
	}
}
