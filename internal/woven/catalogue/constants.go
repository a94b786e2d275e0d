package catalogue

// This file tells whether a stored value would get another meaning from a build's constants.
//
// The values alone do not tell. A list that gains a constant before its sentinel numKinds looks just like one that
// gains it before its last member, and a timeout that grows looks like a code that moves. So the compiler also says
// how the program uses each constant.

// A Constant is one of a named type, outside the standard library.
type Constant struct {
	Name  string
	Value string // an integer, or else a digest

	// IsCode is set if the program tells the value from others. Otherwise it is an amount or a default, and a stored
	// value means the same whatever becomes of the constant.
	IsCode bool

	// IsUntyped is set for one that counts only as long as some code uses it with the type.
	IsUntyped bool
}

// Entry returns what the user lists in dropped to give up this meaning of the value.
func (k Constant) Entry() string { return k.Name + "#" + k.Value }

// Package returns the path of the package that declares the constant.
func (k Constant) Package() string {
	pkg, _ := cutLastDot(k.Name)
	return pkg
}

// PlainType stands for all types without a name. No build can tell which stored numbers hold such constants.
const PlainType = "int"

// traits are letters: n if the declaration has the type, i if it has iota, d if it has only other constants of the type,
// t if code tests a value for the constant, and v if code assigns or passes it.
type traits string

func (t traits) has(trait byte) bool {
	_, rest := cut(string(t)+" ", trait)
	return rest != ""
}

// ParseConstants returns the constants of a type that may give a meaning to its values. The text has lines of the
// compiler, from all packages: a type, a constant, its value and one trait.
func ParseConstants(typeName string, isText bool, texts []string) (constants []Constant) {
	var all []Constant
	found, beginning := map[Constant]traits{}, typeName+" "
	for _, text := range texts {
		for text != "" {
			var line string
			if line, text = cut(text, '\n'); !hasPrefix(line, beginning) {
				continue
			}

			name, rest := cut(line[len(beginning):], ' ')
			value, trait := cut(rest, ' ')
			k := Constant{Name: name, Value: value}
			if found[k] == "" {
				all = append(all, k)
			}
			found[k] += traits(trait)
		}
	}

	typed := 0
	for _, k := range all {
		if found[k].has('n') && !found[k].has('d') {
			typed++
		}
	}

	for _, k := range all {
		t, isBound := found[k], hasOuterWord(k.Name, wordsOfBounds)
		k.IsCode, k.IsUntyped = t.has('i') || t.has('t') && !isBound, !t.has('n')
		isSentinel := (isBound || hasOuterWord(k.Name, wordsOfSentinels)) && !t.has('v') && !t.has('t')

		// A text is no amount. One of several is a member of a list, even if code only passes it to a function that tests it.
		if isText {
			isMember := !k.IsUntyped && typed > 1 && !hasOuterWord(k.Name, "default")
			k.IsCode, isSentinel = t.has('t') || isMember, false
		}

		if !isSentinel && !t.has('d') && (k.IsCode || !k.IsUntyped) {
			constants = append(constants, k)
		}
	}
	return constants
}

// The words in the names of limits and sentinels, and those that only sentinels have.
const (
	wordsOfBounds    = "num number count max min last end len limit total sentinel"
	wordsOfSentinels = "n invalid size"
)

// hasOuterWord reports whether the first or the last word of a name is in a list.
func hasOuterWord(name, list string) bool {
	var words []string
	_, name = cutLastDot(name)
	for i := range len(name) {
		if name[i] == '_' {
			continue
		}
		if i == 0 || name[i-1] == '_' || isUpper(name[i]) && !isUpper(name[i-1]) {
			words = append(words, "")
		}
		words[len(words)-1] += string(rune(name[i] | ('a' - 'A')))
	}

	for list != "" {
		var word string
		if word, list = cut(list, ' '); len(words) > 0 && (words[0] == word || words[len(words)-1] == word) {
			return true
		}
	}
	return false
}

func isUpper(b byte) bool { return 'A' <= b && b <= 'Z' }

// Constants are all that one build has of a type, with the names that the state knows.
type Constants struct {
	Type string
	All  []Constant
}

// The classes of constants, which their notes have as values.
const (
	ofAmount      = ""
	ofCode        = "code"
	ofUntypedCode = "untyped"
)

// Notes returns the facts that record them. The last is that of the whole set.
func (s *Constants) Notes() (notes []Fact) {
	for _, k := range s.All {
		class := ofAmount
		if k.IsUntyped {
			class = ofUntypedCode
		} else if k.IsCode {
			class = ofCode
		}
		notes = append(notes, OfConstant.Note(s.Type+" "+k.Entry(), class))
	}
	if len(notes) == 0 {
		return nil
	}
	return append(notes, OfConstants.Note(s.name(), ""))
}

// name does not depend on the order of the constants.
func (s *Constants) name() string {
	var sum uint64
	for _, k := range s.All {
		sum += digest(k.Entry())
	}
	return s.Type + " " + decimal(sum)
}

func (s *Constants) find(matches func(Constant) bool) (Constant, bool) {
	for _, k := range s.All {
		if matches(k) {
			return k, true
		}
	}
	return Constant{}, false
}

// CompareConstants returns the reasons why a build with these constants must not use the state, and what the user
// should know if it may. A copy that has joined already may lack those of a later build.
func (c *Catalogue) CompareConstants(own *Constants, rules *Rules, hasJoined bool) (reasons, warnings []string) {
	if warning := c.warnOfDoubtfulChanges(own, rules); warning != "" {
		warnings = append(warnings, warning)
	}
	if own.Type == PlainType {
		return nil, warnings
	}

	_, recordedAt := c.Noted(OfConstants, own.name())
	for _, note := range c.notes(OfConstant, own.Type+" ") {
		var stored Constant
		stored.Name, stored.Value = cut(note.Name, '#')
		namesake, exists := own.find(func(k Constant) bool { return k.Name == stored.Name })
		heir, isTaken := own.find(func(k Constant) bool { return k.Value == stored.Value })
		stored.IsCode = note.Value != ofAmount || namesake.IsCode

		// A note behind that of this very set is from a later build, which was compared with the set then.
		_, number := c.Noted(OfConstant, own.Type+" "+note.Name)
		isLater := recordedAt != 0 && number > recordedAt
		_, heirIsKnown := c.Noted(OfConstant, own.Type+" "+heir.Entry())

		switch advice := "list " + stored.Entry() + " in dropped: if no stored " + own.Type + " has that meaning, and no running copy will store one"; {
		case exists && namesake.Value == stored.Value, rules.Drops(stored.Entry()):
		case exists && !stored.IsCode && (!isTaken || heirIsKnown != 0): // an amount has changed
		case exists && isLater:
			warnings = append(warnings, "a later build has given "+stored.Name+" another value; this build misreads each "+own.Type+" that has it")
		case exists:
			reasons = append(reasons, "the constant "+stored.Name+" has another value than in the state"+takenBy(heir)+
				"; give it back its value and add new constants at the end, or "+advice)
		case recordedAt != 0 || note.Value != ofCode:
		case !isTaken && !hasJoined:
			reasons = append(reasons, "the constant "+stored.Name+" is known to the state, and this build lacks it; keep it, or "+advice)
		case isTaken && heirIsKnown == 0:
			warnings = append(warnings, "this build lacks the constant "+stored.Name+takenBy(heir)+". That is correct only if it is a new name for the same")
		}
	}
	return reasons, warnings
}

// warnOfDoubtfulChanges names the constants with a new value that may give stored values another meaning: those of
// PlainType, and ranks, which look like amounts. To refuse these would stop many harmless builds. Only the first
// build with a value gets the warning.
func (c *Catalogue) warnOfDoubtfulChanges(own *Constants, rules *Rules) string {
	const mostNamed = 5
	var list string
	changed := 0
	for _, k := range own.All {
		mayBeRank := !k.IsCode && len(own.All) > 1 && !hasOuterWord(k.Name, wordsOfBounds+" default timeout")
		if _, known := c.Noted(OfConstant, own.Type+" "+k.Entry()); known != 0 || own.Type != PlainType && !mayBeRank {
			continue
		}

		for _, earlier := range c.notes(OfConstant, own.Type+" "+k.Name+"#") {
			if !rules.Drops(k.Name + "#" + earlier.Name) {
				if changed++; changed <= mostNamed {
					list += ", " + k.Name
				}
				break
			}
		}
	}

	if changed == 0 {
		return ""
	}
	if changed > mostNamed {
		list += " and " + decimal(uint64(changed-mostNamed)) + " more"
	}
	return "this build has renumbered " + list[len(", "):] + ". Stored values keep their numbers: if any stands for such a constant, " +
		"give that its value back, and add new constants at the end"
}

func takenBy(heir Constant) string {
	if heir.Name == "" {
		return ""
	}
	return ", and its stored values would mean " + heir.Name
}
