package fsm

import (
	"fmt"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// Replicas compare their states in these steps (docs/adr/replica-checks.md):
//
//  1. The writer's hub submits a proto.Check. Each replica that applies it begins a digest of its state.
//  2. Each hub calls StepCheck between entries, until its digest is complete.
//  3. The writer's hub submits CheckResult.
//  4. A standby that has both digests compares them, and Difference returns the result.

// checkState is the part of a State that concerns checks. It is not replicated.
type checkState struct {
	release     uint64 // 0: this replica takes no part
	lastCheck   uint64 // the ID of the latest check that has begun
	check       *check // that check, or nil if this replica takes no part in it
	difference  error
	outputSum   uint64 // of the outputs since the latest check began
	lacksOutput bool   // the state was restored from a snapshot since then
}

// check is this replica's side of a proto.Check.
type check struct {
	id       uint64
	pass     *snapshot // computes the digest
	complete bool
	writers  []uint64 // the writer's digest; nil until the log has it
}

// digestedPerStep is about how many bytes one call of StepCheck encodes.
const digestedPerStep = 256 << 10

// JoinChecks makes this replica take part in the checks of writers of the same release, until the next Restore. A
// replica that is loading the log takes no part, because the log may have thousands of checks.
func (s *State) JoinChecks(release uint64) { s.release = release }

// applyCheck applies either entry of a check.
func (s *State) applyCheck(c *proto.Check) {
	if len(c.Digest) == 0 {
		s.beginCheck(c)
		return
	}

	if s.check != nil && s.check.id == c.ID && len(c.Digest) == numSections {
		s.check.writers = c.Digest
		s.compareDigests()
	}
}

func (s *State) beginCheck(c *proto.Check) {
	outputs := s.outputSum | 1
	if s.lacksOutput {
		outputs = 0
	}
	s.lastCheck, s.outputSum, s.lacksOutput = c.ID, 0, false

	s.finishCheck() // a standby that lags must not skip a check
	s.dropCheck()
	if s.release == 0 || c.Release != s.release || s.activeSnapshot != nil {
		return
	}

	d := &digest{}
	d.sums[sectionOutputs] = outputs
	s.check = &check{id: c.ID, pass: s.beginSnapshot(d)}
}

// dropCheck gives up the latest check.
func (s *State) dropCheck() {
	if s.IsChecking() {
		s.check.pass.stop()
	}
	s.check = nil
}

// LastCheck returns the ID of the latest check that has begun.
func (s *State) LastCheck() uint64 { return s.lastCheck }

// IsChecking reports whether a digest is being computed. A snapshot that begins now would end it.
func (s *State) IsChecking() bool { return s.check != nil && s.check.pass == s.activeSnapshot }

// IsSnapshotting reports whether a snapshot is being written. No check can begin meanwhile.
func (s *State) IsSnapshotting() bool { return s.activeSnapshot != nil && !s.IsChecking() }

// StepCheck computes a slice of the digest, and reports whether there is more to do.
func (s *State) StepCheck() (more bool) {
	if !s.IsChecking() {
		return false
	}

	x := s.check.pass
	end := x.digest.bytes + digestedPerStep
	for i := 0; x.digest.bytes < end && !x.ended && i < maxStepsPerPart; i++ {
		x.writeNext(end - x.digest.bytes)
	}
	if !x.ended {
		return true
	}

	x.stop()
	s.check.complete = true
	s.compareDigests()
	return false
}

// CheckResult returns the entry with this replica's digest for a check, or nil if it has no complete one.
func (s *State) CheckResult(id uint64) []byte {
	if s.check == nil || s.check.id != id || !s.check.complete {
		return nil
	}
	return proto.AppendCheck(nil, &proto.Check{Release: s.release, ID: id, Digest: s.check.pass.digest.sums[:]})
}

// finishCheck completes the digest at once, if the writer's is there to compare it with.
func (s *State) finishCheck() {
	for more := s.check != nil && s.check.writers != nil; more; {
		more = s.StepCheck()
	}
}

// compareDigests records a difference, if both digests are complete.
func (s *State) compareDigests() {
	c := s.check
	if !c.complete || c.writers == nil {
		return
	}

	var different []string
	for section, own := range c.pass.digest.sums {
		unknown := section == sectionOutputs && (own == 0 || c.writers[section] == 0)
		if own != c.writers[section] && !unknown {
			different = append(different, sectionName(section))
		}
	}
	if len(different) > 0 {
		s.difference = fmt.Errorf("its state differed from the writer's in %s", strings.Join(different, ", "))
	}
}

// Difference returns an error if a check since the last Restore has shown that this replica differs from the writer.
// With finish, it first completes a check that waits only for this replica.
func (s *State) Difference(finish bool) error {
	if finish {
		s.finishCheck()
	}
	return s.difference
}
