package catalogue

// This file reads the names of the functions that a build makes for the statements in the key inherit.

// deferredSuffix ends the name of a method value that a marked defer statement has made.
const deferredSuffix = "-fm-deferred"

// dutyKind returns the kind of the entry whose closure a fact is about, "since" for a provisional duty, or "". Such a
// name ends in .KIND-WORD or .KIND-WORD.since, and no name of Go's has a dash there.
func (f Fact) dutyKind() string {
	if f.Subject != Function {
		return ""
	}
	owner, last := cutLastDot(f.site())
	if _, site := cutLastDot(owner); last == "since" && kindOfSite(site) != "" {
		return "since"
	}
	return kindOfSite(last)
}

// site returns a function's name without its type arguments and its signature.
func (f Fact) site() string {
	name, _ := cut(f.Name, ' ')
	name, _ = cut(name, '[')
	return name
}

func kindOfSite(name string) string {
	switch kind, word := cut(name, '-'); kind {
	case "defer", "after", "from", "timer", "go":
		if _, path := cut(word, '/'); word != "" && word != "fm" && word != deferredSuffix[1:] && path == "" {
			return kind
		}
	}
	return ""
}

// EndsWithClient reports whether a fact is about a function that only the duties of a connection or a request have
// stored. A copy that ends normally leaves none of those, so a build that lacks the function is not refused.
func (f Fact) EndsWithClient() bool {
	kind := f.dutyKind()
	return kind != "" && kind != "timer" && kind != "go" || f.Subject == Function && PlainMethodValue(f.Name) != f.Name
}

// PlainMethodValue returns the name that a function has if the program itself makes a value of it.
func PlainMethodValue(name string) string {
	for at := range len(name) {
		if hasPrefix(name[at:], deferredSuffix+" ") {
			return name[:at] + "-fm" + name[at+len(deferredSuffix):]
		}
	}
	return name
}

// missingDuty returns the reason against a build that lacks the closure of a timer or a goroutine, or "" for another fact.
func (f Fact) missingDuty() string {
	loss := map[string]string{
		"timer": "its pending timers would never fire. Keep the old statement until they have fired",
		"go":    "its goroutines would not be started again. Keep the old statement until they have ended",
	}[f.dutyKind()]
	if loss == "" {
		return ""
	}
	return "the inherited work " + f.Name + " is stored, and this build lacks that statement or has other variables in it, so " + loss +
		", and then list " + f.Listable() + " in dropped:, which discards what is left. If only a name has changed, list that in renamed:"
}
