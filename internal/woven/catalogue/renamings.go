package catalogue

// This file tells operators' tools what builds call the fields and roots that the state knows by their first names.

// ParseRenamings reads the list renamed: entries of the form old=new, with commas between them.
func ParseRenamings(list string) (all []Renaming) {
	for list != "" {
		var entry string
		entry, list = cut(list, ',')
		old, renamed := cut(entry, '=')
		all = append(all, Renaming{old, renamed})
	}
	return all
}

// RenamingNotes returns the note that a build adds at its first join, unless the latest one has its list already.
func (c *Catalogue) RenamingNotes(build, list string) []Fact {
	latest := ""
	for _, f := range c.notes(OfRenamings, "") {
		latest = f.Value
	}
	if list == latest || c.Number(Build, build) != 0 {
		return nil
	}
	return []Fact{OfRenamings.Note(build, list)}
}

// Renamings returns the renamings of the builds that have joined, the newest first.
func (c *Catalogue) Renamings() (all []Rules) {
	for _, f := range c.notes(OfRenamings, "") {
		all = append([]Rules{{Renamed: ParseRenamings(f.Value)}}, all...)
	}
	return all
}

// FieldInBuild undoes StoredField.
func (r *Rules) FieldInBuild(owner, stored string) string {
	for _, renaming := range r.Renamed {
		if _, name := cutLastDot(renaming.New); name != stored && r.StoredField(owner, name) == stored {
			return name
		}
	}
	return stored
}

// NameInBuild undoes StoredName.
func (r *Rules) NameInBuild(stored string) string {
	var inverse Rules
	for _, renaming := range r.Renamed {
		inverse.Renamed = append(inverse.Renamed, Renaming{Old: renaming.New, New: renaming.Old})
	}
	return inverse.StoredName(stored)
}
