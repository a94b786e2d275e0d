package catalogue

// This file has the notes: facts that came after the first release with copies, and that it must be able to skip. Its
// copies and hubs refuse an unknown subject, and ignore a Build that is not theirs. So a note is a fact about a Build
// whose name begins with a topic and a space, as that of no build does.

// A Topic says what a note is about. The texts are stored.
type Topic string

// The topics, and the name and the value that each has.
const (
	OfModule    Topic = "module "    // the module of a build that has joined; none
	OfConstant  Topic = "constant "  // its type, a space and its Constant.Entry; its class, as in Constants.Notes
	OfConstants Topic = "constants " // a type, a space, and a digest of all the constants that some build has of it; none
	OfLocalZone Topic = "zone "      // a name for the local time zone of a copy that has joined; none
	OfMethods   Topic = "methods "   // an interface of generic code, " of " and a type in it; the interface that it stands for
	OfHiding    Topic = "hidden "    // a field, type or root, a space, and how often it has been hidden or shown; none
	OfRenamings Topic = "renamed "   // a build; its list renamed
	OfLateField Topic = "late "      // a field that is stored only in values which copies make after their join; its type
	OfGap       Topic = "without "   // a field that some stored values were made without; none
	OfSpine     Topic = "spine "     // a struct of some build's spine; none
	OfData      Topic = "data "      // such a struct that is also stored outside the spine; none
	OfGenerator Topic = "generator " // a function that seeds a generator at the start, and a count; 16 bits of a digest of the seed
)

// Note returns the fact that has a note.
func (t Topic) Note(name, value string) Fact { return Fact{Build, string(t) + name, value} }

// Noted returns the value of a note, and its number or 0.
func (c *Catalogue) Noted(t Topic, name string) (value string, number uint64) {
	number = c.Number(Build, string(t)+name)
	return c.FactAt(number).Value, number
}

// LateFieldNote returns the note that lets values which are made after the join have a field that is otherwise each
// copy's own.
func LateFieldNote(owner string, f Field) Fact { return OfLateField.Note(owner+"."+f.Name, f.Type) }

// HasLateField reports whether the catalogue has that note.
func (c *Catalogue) HasLateField(owner string, f Field) bool {
	stored, _ := c.Noted(OfLateField, owner+"."+f.Name)
	return stored != "" && stored == f.Type
}

// notes returns those whose names have a beginning, without that, in the order of their entries.
func (c *Catalogue) notes(t Topic, beginning string) (found []Fact) {
	beginning = string(t) + beginning
	for _, f := range c.Facts {
		if f.Subject == Build && hasPrefix(f.Name, beginning) {
			found = append(found, Fact{Build, f.Name[len(beginning):], f.Value})
		}
	}
	return found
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

// FirstModule returns the module of the first build that has noted one, or "".
func (c *Catalogue) FirstModule() string {
	if modules := c.notes(OfModule, ""); len(modules) > 0 {
		return modules[0].Name
	}
	return ""
}

// EarlierLocalZone returns a local time zone that was noted before a copy's own and is not dropped, or "".
func (c *Catalogue) EarlierLocalZone(own string, rules *Rules) string {
	for _, f := range c.notes(OfLocalZone, "") {
		if f.Name == own {
			break
		}
		if !rules.Drops(f.Name) {
			return f.Name
		}
	}
	return ""
}

// OtherProgram returns why a build of a module must not use a state that has the default name, or "".
func (c *Catalogue) OtherProgram(module, state string) string {
	modules := c.notes(OfModule, "")
	if module == "" || len(modules) == 0 {
		return ""
	}
	for _, f := range modules {
		if IsSameModule(f.Name, module) {
			return ""
		}
	}
	return "the state " + state + " belongs to the module " + modules[0].Name + ", and this build of " + module + " has that name only by default; " +
		"choose another name with state: in distgear.yaml, or set state: " + state + " if both are one program"
}

// IsSameModule reports whether two paths differ at most in their major versions.
func IsSameModule(a, b string) bool { return withoutMajor(a) == withoutMajor(b) }

func withoutMajor(module string) string {
	end := len(module)
	for end > 0 && '0' <= module[end-1] && module[end-1] <= '9' {
		end--
	}

	if end < len(module) && end > 2 && (module[end-2:end] == "/v" || module[end-2:end] == ".v" && hasPrefix(module, "gopkg.in/")) {
		return module[:end-2]
	}
	return module
}

// Mentions reports whether the name of a package or type occurs in that of anything stored.
func (c *Catalogue) Mentions(name string) bool {
	occursIn := func(text string) bool {
		for at := range len(text) {
			if occursAt(text, at, name) {
				return true
			}
		}
		return false
	}

	for _, t := range c.Types {
		if occursIn(t.Name) || occursIn(t.Key) || occursIn(t.Elem) {
			return true
		}
	}
	for _, f := range c.Facts {
		if f.Subject != Build && occursIn(f.Name) {
			return true
		}
	}
	return false
}
