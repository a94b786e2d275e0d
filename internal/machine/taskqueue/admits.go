package taskqueue

// A transaction must know that a task will be accepted before it changes anything.

// Validate returns ErrInvalid if no machine that keeps all ended tasks would accept the spec.
func (s *Spec) Validate() error { return s.validate(MaxID) }

// Admits returns nil if Submit would accept a task at once, after so many earlier ones. Otherwise it returns
// ErrInvalid, ErrConflict or ErrFull. It changes no task.
//
// A task whose ID is known needs room too, because the known one may expire before Submit.
func (m *Machine[V]) Admits(s *Spec, earlier int) error {
	if err := s.validate(m.longestID()); err != nil {
		return err
	}
	if t := m.findKnown(s.ID, false); t != nil && m.conflicts(t, s.Identity()) {
		return ErrConflict
	}

	atCapacity := m.limits.Capacity != 0 && m.Unfinished()+earlier >= m.limits.Capacity
	if atCapacity || m.waiting.first != nil || !m.hasRoomFor(s.ID, s.Batch, 0) {
		return ErrFull
	}
	return nil
}
