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

// Revival returns a message if a build has dropped a field or root, unless the rules accept its old values.
func (c *Catalogue) Revival(name string, rules *Rules) string {
	if c.Number(Dropped, name) == 0 || rules.adds(name) {
		return ""
	}
	return "another build has dropped " + name + ", and the state still has its old values; give it a new name, or list it in added: if you want those"
}

// Revivals returns the messages of Revival for the shared fields of a definition.
func (c *Catalogue) Revivals(d *Definition, rules *Rules) (messages []string) {
	for _, f := range d.Fields {
		if message := c.Revival(fieldName(d.Name, f.Name), rules); message != "" && f.Type != "" {
			messages = append(messages, message)
		}
	}
	return messages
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
