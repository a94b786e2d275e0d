package fsm

// Observe lets a test keep replicas of a hub's state. The state calls applied after each entry, with the part of it
// that the log gets. Observe must be called before the first entry, and outlasts Restore.
func (s *State) Observe(applied func(now int64, entry []byte)) {
	s.cfg.applied, s.cfg.Compared = applied, true
}

// Digest computes at once what a check computes in slices: a sum for each section of the state, by the section's
// name, and one for the outputs since the last call. It returns nil while a snapshot is being written.
//
// Digest is for tests, and for a state that takes part in no checks.
func (s *State) Digest() map[string]uint64 {
	if s.activeSnapshot != nil {
		return nil
	}

	d := &digest{}
	d.sums[sectionOutputs], s.outputSum = s.outputSum, 0
	x := s.beginSnapshot(d)
	for !x.ended {
		x.writeNext(digestedPerStep)
	}
	x.stop()

	sums := map[string]uint64{}
	for section, sum := range d.sums {
		sums[sectionName(section)] += sum
	}
	return sums
}
