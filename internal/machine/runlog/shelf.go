package runlog

// The journal of a waiting run may be on the hub's disk, with its task's input. Methods that need the journal panic
// meanwhile, because they would otherwise take the run for one that has done nothing.

// Shelve removes the journal and returns it. The caller keeps it until Unshelve.
func (r *Run) Shelve() []byte {
	journal := r.Units()
	r.journal, r.shelved = nil, len(journal) > 0
	return journal
}

// Unshelve puts back what Shelve has returned.
func (r *Run) Unshelve(journal []byte) { r.journal, r.shelved = nilIfEmpty(journal), false }

// IsShelved reports whether Shelve has removed any units.
func (r *Run) IsShelved() bool { return r.shelved }

// HasUnits reports whether the journal has any unit, wherever it is.
func (r *Run) HasUnits() bool { return r.shelved || len(r.journal) > 0 }

// Units returns the journal: each unit, prefixed with its length as a uvarint.
func (r *Run) Units() []byte {
	r.requireJournal()
	return r.journal
}

func (r *Run) setJournal(journal []byte) {
	r.requireJournal()
	r.journal = journal
}

func (r *Run) requireJournal() {
	if r.shelved {
		panic("the journal of a shelved run is used")
	}
}
