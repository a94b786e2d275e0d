package catalogue

// This file decides whether a build may use stored values that were made without one of its fields. Such a value has
// a zero that no constructor of the build has left. An upgrade meets it in a new field, and a rollback in a dropped one.

// A Gap is a field of a build that stored values lack.
type Gap struct {
	Name  string // as the user would list it
	IsNew bool   // no build has had it; otherwise a build without it has stored values

	// IsDropped is set if a build has given the field up. A zero there then stands for data that the build kept elsewhere.
	IsDropped bool

	// IsForeign is set if the user cannot know what its zero means, because another module declares it.
	IsForeign bool

	// Map describes the first map that is or lies within the field, and Reference the first pointer, channel, function or
	// interface. Each is a phrase such as "a nil map", or empty.
	Map, Reference string
}

// FindGap reports whether stored values may lack a field of a struct. It fills in Name, IsNew and IsDropped.
func (c *Catalogue) FindGap(owner string, f Field) (g Gap, isGap bool) {
	t := c.Type(owner)
	if t == nil || c.HasLateField(owner, f) {
		return g, false
	}

	g = Gap{Name: fieldName(owner, f.Name), IsNew: t.find(f) < 0}
	g.IsDropped = c.Number(Dropped, g.Name) != 0
	_, noted := c.Noted(OfGap, g.Name)
	return g, g.IsNew || noted != 0
}

// FieldOfGap returns the field that a fact is about, if that is a note OfGap.
func (f Fact) FieldOfGap() (name string, isGap bool) {
	if f.Subject != Build || !hasPrefix(f.Name, string(OfGap)) {
		return "", false
	}
	return f.Name[len(OfGap):], true
}

// Empties reports whether the user wants an empty map in place of each nil map within a field.
func (r *Rules) Empties(field string) bool { return r.lists(r.Empty, field) }

// Conflict returns why a build must not use values with the gap, or "".
func (g Gap) Conflict(rules *Rules) string {
	switch {
	case rules.adds(g.Name):
		return ""
	case g.Reference != "":
		return g.describe(g.Reference) + "; list it in added: if the code checks for nil, or once your code replaces such values before it uses them; " +
			"otherwise begin a new state" + g.adviceForRollback()
	case g.Map != "" && rules.Empties(g.Name):
		return ""
	case g.Map != "":
		return g.describe(g.Map) + "; list it in empty: to give them an empty map, or in added: if the code checks for nil" + g.adviceForRollback()
	case g.IsForeign && g.IsNew:
		return g.Name + " is new, and its module may not expect the zero that stored values have there; list it in added: if that is acceptable"
	case g.IsForeign:
		return g.describe("a zero") + ", which its module may not expect; list it in added: if that is acceptable" + g.adviceForRollback()
	case g.IsDropped:
		return g.describe("a zero") + "; list it in added: if the code does not read it, or if zero is correct" + g.adviceForRollback()
	}
	return ""
}

// Warning returns what the user should know of a gap without a conflict, or "" if the user has listed it.
func (g Gap) Warning(rules *Rules) string {
	if rules.adds(g.Name) || g.Map != "" || g.IsDropped {
		return ""
	}
	return g.describe("a zero") + "; if that is acceptable, list it in added: to end this warning"
}

func (g Gap) describe(zero string) string {
	if g.IsNew {
		return g.Name + " is new, and stored values have " + zero + " there"
	}
	return "a build without " + g.Name + " has stored values, which have " + zero + " there"
}

func (g Gap) adviceForRollback() string {
	if g.IsNew {
		return ""
	}
	return ". A rollback that needs the field's data must use an export from before the upgrade: see `distgear state import`"
}
