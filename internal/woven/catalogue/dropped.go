package catalogue

// This file remembers the fields and roots that builds have dropped. Their values stay for a rollback, so a build
// that uses such a name for something new would find them.

// NewDrops returns a fact for each stored field and root that the rules give up, and that has none yet.
func (c *Catalogue) NewDrops(rules *Rules) (facts []Fact) {
	add := func(name, typeName string) {
		if typeName != "" && rules.Drops(name) && c.Number(Dropped, name) == 0 {
			facts = append(facts, Fact{Dropped, name, typeName})
		}
	}

	for _, t := range c.Types {
		for i := 0; i < len(t.Fields) && !rules.Drops(t.Name); i++ {
			add(fieldName(t.Name, t.Fields[i].Name), t.Fields[i].Type)
		}
	}
	for _, f := range c.Facts {
		if f.Subject == Root {
			add(f.Name, f.Value)
		}
	}
	return facts
}

// IsRevived reports whether a build has dropped a field or root, and the rules do not accept its old values.
func (c *Catalogue) IsRevived(name string, rules *Rules) bool {
	return c.Number(Dropped, name) != 0 && !rules.adds(name)
}

// Revivals returns the shared fields of a definition that IsRevived reports.
func (c *Catalogue) Revivals(d *Definition, rules *Rules) (fields []string) {
	for _, f := range d.Fields {
		if name := fieldName(d.Name, f.Name); f.Type != "" && c.IsRevived(name, rules) {
			fields = append(fields, name)
		}
	}
	return fields
}

// ConflictOfRevival returns the reason against a new build with a field that another has dropped.
func ConflictOfRevival(name string) string {
	return "another build has dropped " + name + ", and the state still has its old values; give it a new name, or list it in added: if you want those"
}

// WarningOfRevival returns what a build should know that may be a rollback, and has a dropped field or root.
func WarningOfRevival(name string) string {
	return "another build has dropped " + name + ", so its stored values may be out of date, and are zero in data that was made since. " +
		"If this build relies on them, go back to the newer build, or use an export from before the upgrade: see `distgear state import`. " +
		"Otherwise list it in added: to end this warning"
}

// WarningOfDrop returns what the user should know before the first build joins that drops a field or root.
func (f Fact) WarningOfDrop() string {
	return "this build drops " + f.Name + AdviceForLock(f.Value) + ". Older copies and a rollback will find it out of date, and zero in data that this build makes; " +
		"if they rely on it, run `distgear state export` and stop them first"
}

// StillListed returns the reason against a build that has a field or root, and also drops it.
func StillListed(what string) string {
	return what + " is listed in dropped:, and this build has it; give it a new name, or move it to added: to get its old values back"
}

// AdviceForLock returns a further sentence for a message about dropping something, if its type is that of a lock.
func AdviceForLock(typeName string) string {
	switch typeName {
	case "sync.Mutex", "sync.RWMutex", "*sync.Mutex", "*sync.RWMutex":
		return ". That is a lock, and copies with different locks do not exclude each other: stop all copies that have it before one starts that drops it"
	}
	return ""
}
