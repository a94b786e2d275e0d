package machine

// SkipRevisions makes later revisions higher than the given one.
func (m *Map[V]) SkipRevisions(revision uint64) { m.rev = max(m.rev, revision) }
