package tuples

// SizeOf returns the length of the data of an entry, which may be claimed, and reports whether it exists.
func (s *Space) SizeOf(id uint64) (bytes int, exists bool) {
	if c := s.claims[id]; c != nil {
		return len(c.entry.data), true
	}
	if e := s.byID(id); e != nil {
		return len(e.data), true
	}
	return 0, false
}
