package catalogue

// This file remembers which fields, types and roots no view shows. Entries are never taken back, so the notes about one
// name are numbered from 1: each odd one hides it, and each even one shows it again.

func noteOfHiding(name string, turn uint64) Fact { return OfHiding.Note(name+" "+decimal(turn), "") }

// turnsOfHiding returns the number of notes about a name.
func (c *Catalogue) turnsOfHiding(name string) (turns uint64) {
	for c.Number(Build, noteOfHiding(name, turns+1).Name) != 0 {
		turns++
	}
	return turns
}

// NotesToHide returns the note that hides a stored name, or that shows it again, unless it is so already.
func (c *Catalogue) NotesToHide(name string, hide bool) []Fact {
	turns := c.turnsOfHiding(name)
	if isHidden := turns%2 == 1; isHidden == hide {
		return nil
	}
	return []Fact{noteOfHiding(name, turns+1)}
}

// HiddenNames returns the set of the hidden fields, types and roots. Their names have no type arguments.
func (c *Catalogue) HiddenNames() map[string]bool {
	hidden := map[string]bool{}
	for _, f := range c.notes(OfHiding, "") {
		if name, isFirst := cutSuffix(f.Name, " 1"); isFirst && c.turnsOfHiding(name)%2 == 1 {
			hidden[name] = true
		}
	}
	return hidden
}

func cutSuffix(text, suffix string) (before string, found bool) {
	if at := len(text) - len(suffix); at >= 0 && text[at:] == suffix {
		return text[:at], true
	}
	return text, false
}

// WithoutArguments returns the name of a generic type without its type arguments, and that of another named type as it is.
func WithoutArguments(name string) string {
	name, _ = cut(name, '[')
	return name
}

// NamesEndingWith returns the stored fields, types and roots that an entry of a list names, whether a build has them or not.
func (c *Catalogue) NamesEndingWith(entry string) (found []string) {
	add := func(name string) {
		if _, isWithinPath := cutSuffix(name, "/"+entry); name == entry || isWithinPath && isOfWord(name[0]) {
			found = append(found, name)
		}
	}

	for _, t := range c.Types {
		add(WithoutArguments(t.Name))
		for _, f := range t.Fields {
			add(fieldName(t.Name, f.Name))
		}
	}
	for _, f := range c.Facts {
		if f.Subject == Root {
			add(f.Name)
		}
	}
	return found
}
