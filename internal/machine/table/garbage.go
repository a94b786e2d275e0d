package table

// HasGarbage reports whether the engine still has entries of dropped tables, which Sweep will delete.
func (p *Pool) HasGarbage() bool { return len(p.garbage) > 0 }
