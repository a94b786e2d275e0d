package catalogue

// This file decides whether a build reads a state as the builds before it have meant it.

// Rules are the user's lists of how a build differs from the state. An entry may leave out the beginning of an
// import path, and always leaves out type arguments.
type Rules struct {
	Dropped, Added, Empty []string
	Renamed               []Renaming
}

// A Renaming says that the state knows a package, type, field, root, variable or function by an Old name.
type Renaming struct{ Old, New string }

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

// StoredName returns a name of this build as the state has it. It may contain several, as that of a map type does.
func (r *Rules) StoredName(name string) string {
	if len(r.Renamed) == 0 {
		return name
	}

	var stored []byte
	for at := 0; at < len(name); {
		old, length := name[at:at+1], 0
		for _, renaming := range r.Renamed {
			if len(renaming.New) > length && occursAt(name, at, renaming.New) {
				old, length = renaming.Old, len(renaming.New)
			}
		}
		stored, at = append(stored, old...), at+max(length, 1)
	}
	return string(stored)
}

// StoredField returns the name that the state has for a field of this build. owner is the struct's stored name.
func (r *Rules) StoredField(owner, field string) string {
	for _, renaming := range r.Renamed {
		listedOwner, listed := cutLastDot(renaming.New)
		if listed == field && endsWithName(fieldName(owner, field), r.StoredName(listedOwner)+"."+field) {
			_, old := cutLastDot(renaming.Old)
			return old
		}
	}
	return field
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

// Drops reports whether the user has given up something stored, or a type that its name contains.
func (r *Rules) Drops(name string) bool {
	for _, entry := range r.Dropped {
		if hasPrefix(entry, aliasPrefix) && entry == alias(name) {
			return true
		}
		for _, entry := range [...]string{entry, r.StoredName(entry)} {
			for at := range len(name) {
				// A bare word would pass for a package or a predeclared type, and give up far more than was meant.
				if owner, _ := cutLastDot(entry); name == entry || owner != "" && occursAt(name, at, entry) {
					return true
				}
			}
		}
	}
	return false
}

// aliasPrefix begins the alias of a name that fits into no list, such as that of a map's type.
const aliasPrefix = "stored.n"

func alias(name string) string { return aliasPrefix + decimal(digest(name)>>24) }

// Listable returns an entry of the list dropped that gives up what a fact is about.
func (f Fact) Listable() string {
	name := f.Name
	if f.Subject == Function {
		name, _ = cut(name, ' ') // its signature follows
	}

	// Package settings accepts at least these names, and YAML reads them as they are.
	isPlain := name != "" && isOfWord(name[0]) && name[len(name)-1] != '.'
	for i := 0; isPlain && i < len(name); i++ {
		switch b := name[i]; b {
		case '.', '/':
			isPlain = name[i-1] != '.' && name[i-1] != '/'
		default:
			isPlain = b < 0x80 && isOfWord(b) || b == '-' || b == '@' || b == '#'
		}
	}
	if owner, _ := cutLastDot(name); isPlain && owner != "" {
		return name
	}
	return alias(f.Name)
}

func (r *Rules) adds(name string) bool { return r.lists(r.Added, name) }

func (r *Rules) lists(entries []string, name string) bool {
	for _, entry := range entries {
		if endsWithName(name, r.StoredName(entry)) {
			return true
		}
	}
	return false
}

// Conflicts returns the reasons why a build with this definition must not use the state. A copy that has joined
// already may lack the fields that a later build has added since.
func (c *Catalogue) Conflicts(d *Definition, rules *Rules, hasJoined bool) (reasons []string) {
	for i, f := range d.Fields {
		if d.find(f) != i {
			reasons = append(reasons, fieldName(d.Name, f.Name)+" is the old name of one field in renamed:, and the name of another; give that another name")
		}
		if name := fieldName(d.Name, f.Name); f.Type != "" && rules.Drops(name) && !rules.Drops(d.Name) {
			reasons = append(reasons, StillListed(name))
		}
	}

	t := c.Type(d.Name)
	if t == nil {
		return reasons
	}
	if differs(t.describe(), d.describe()) {
		return append(reasons, d.changedType(d.Name, t.describe(), d.describe()))
	}

	// A definition that the state has seen is that of an earlier build. It may restart, and be rolled back to.
	isKnown, hasNewField := c.Has(d.Entry()), false
	for _, f := range d.Fields {
		switch i, name := t.find(f), fieldName(d.Name, f.Name); {
		case i >= 0 && differs(t.Fields[i].Type, f.Type):
			reasons = append(reasons, d.changedType(name, t.Fields[i].Type, f.Type))
		case i < 0 && f.Type != "" && !c.HasLateField(d.Name, f):
			hasNewField = true // see FindGap
		}
	}

	if isKnown || hasJoined && !hasNewField || d.IsCut {
		return reasons
	}
	return append(reasons, t.missingFields(d, rules)...)
}

func (t *Type) missingFields(d *Definition, rules *Rules) (reasons []string) {
	for _, f := range t.Fields {
		switch name := fieldName(t.Name, f.Name); {
		case f.Type == "" || d.Shares(f.Name) || rules.Drops(name):
		case d.find(Field{Name: f.Name}) >= 0:
			reasons = append(reasons, name+" is stored, and in this build each copy has its own; list it in shared: or dropped:")
		default:
			reasons = append(reasons, missing("the field "+name)+AdviceForLock(f.Type))
		}
	}
	return reasons
}

// Conflict returns why a build must not use a state with this fact, or "". exists says whether the build has the
// fact's subject, and value is what the build would state of it.
func (f Fact) Conflict(value string, exists bool) string {
	if !exists {
		if reason := f.missingDuty(); reason != "" || f.EndsWithClient() {
			return reason
		}
		if noun := map[Subject]string{Root: "root", Variable: "variable", Function: "function", Needed: "type"}[f.Subject]; noun != "" {
			return f.missing(noun) + AdviceForLock(f.Value)
		}
		return ""
	}
	if value == f.Value || f.Subject == Variable && (value == "" || f.Value == "") || f.Subject == Root && !differs(f.Value, value) {
		return ""
	}

	const remedy = "; leave it as it was, and store new values under another name"
	switch f.Subject {
	case Root:
		return changedType("the root "+f.Name, f.Value, value)
	case Variable:
		return changedType("the variable "+f.Name, f.Value, value)
	case Needed:
		return f.Name + " is stored as " + f.Value + ", and is " + value + " in this build" + remedy
	case Leading:
		return "a stored pointer of generic or unsafe code may mean a " + f.Name + " or its first field " + f.Value + "; keep that field first"
	case KeyType:
		return f.Name + " is the key of a stored map with the fields " + f.Value + ", and has " + value + " in this build" + remedy
	default:
		reason := "the stored bytes of " + f.Name + " depend on its layout or on the processor, and that differs here"
		if hasPrefix(f.Name, "hash/") || hasPrefix(f.Name, "crypto/") { // the user cannot leave these as they were
			return reason + "; use the Go and the kind of processor that have stored it, or store it no more: list " + f.Name +
				" in dropped:, and its fields in own: and in dropped:"
		}
		return reason + remedy
	}
}

func (f Fact) missing(noun string) string {
	what, entry := "the "+noun+" "+f.Name, f.Listable()
	if _, build := cut(f.Name, '@'); build != "" {
		return what + " is stored, and only the build that has stored it can use it; list " + entry + " in dropped:, and let your code replace such values"
	}
	if hasPrefix(entry, aliasPrefix) {
		return what + " is stored, and this build lacks it; list " + entry + " in dropped:, or the names within it in renamed:"
	}
	if entry != f.Name {
		return what + " is stored, and this build lacks it; list " + entry + " in dropped: or renamed:"
	}
	return missing(what)
}

func missing(what string) string {
	return what + " is stored, and this build lacks it; list it in dropped: or renamed:"
}

func changedType(what, stored, own string) string {
	return what + " is stored as " + stored + ", and is " + own + " in this build; give it a new name, and list the old one in dropped:" + AdviceForLock(stored)
}

// changedType is the function of that name for the definition or one of its fields.
func (d *Definition) changedType(what, stored, own string) string {
	if !d.IsReleased {
		return changedType(what, stored, own)
	}
	return what + " is stored as " + stored + ", and is " + own + " in this build; if its module has only renamed or moved a type, " +
		"list old=new in renamed:; otherwise keep the old version, or begin a new state"
}

var kindNames = [...]string{
	Bool: "bool", Int: "int", Uint: "uint", Float: "float", Complex: "complex", Counter: "a counter", Tickets: "a condition",
	String: "string", Slice: "[]", Interface: "an interface", Pointer: "*", Chan: "chan ", Func: "func", Weak: "a weak pointer",
	Lock: "a lock", Struct: "a struct",
}

// describe returns the underlying type, without the fields of a struct.
func (d *Definition) describe() string {
	switch d.Kind {
	case Int, Uint, Float, Complex:
		return kindNames[d.Kind] + decimal(8*d.Size)
	case Array:
		return "[" + decimal(d.Size) + "]" + d.Elem
	case Map:
		return "map[" + d.Key + "]" + d.Elem
	default:
		return kindNames[d.Kind] + d.Elem
	}
}
