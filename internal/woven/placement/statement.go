package placement

// This file matches go statements with the entries of the settings home and spread.

// A Statement describes a go statement. Functions have their full names, as in a stack trace.
type Statement struct {
	Starter  string // the function that it lies in
	Started  string // the function that it starts
	Position string // the path of its file, a colon, and its line
}

// IsListedIn reports whether an entry names the statement. An entry is "all"; a function or package
// that starts the goroutine or is started; or the end of the position, from a slash on.
func (s Statement) IsListedIn(entries []string) bool {
	for _, entry := range entries {
		if entry == "all" || IsWithin(s.Started, entry) || IsWithin(s.Starter, entry) {
			return true
		}
		if position, _ := cutPrefix(entry, "./"); hasSuffix("/"+s.Position, "/"+position) {
			return true
		}
	}
	return false
}

// IsWithin reports whether a function is, or lies in, a function or package. The package may be
// named by its path or by the last part of that.
func IsWithin(function, outer string) bool {
	plain := unescapeDots(function)
	for _, name := range [...]string{function, afterLastSlash(function), plain, afterLastSlash(plain)} {
		// What may follow is a closure or method, type arguments, or the mark of a method value.
		if rest, ok := cutPrefix(name, outer); ok && (rest == "" || rest[0] == '.' || rest[0] == '[' || rest == "-fm") {
			return true
		}
	}
	return false
}

// unescapeDots undoes what the compiler does to the last part of a path such as gopkg.in/yaml.v3.
func unescapeDots(function string) string {
	for i := range len(function) {
		if rest, ok := cutPrefix(function[i:], "%2e"); ok {
			return function[:i] + "." + unescapeDots(rest)
		}
	}
	return function
}

func afterLastSlash(path string) string {
	start := len(path)
	for start > 0 && path[start-1] != '/' {
		start--
	}
	return path[start:]
}

func cutPrefix(s, prefix string) (rest string, found bool) {
	if len(s) < len(prefix) || s[:len(prefix)] != prefix {
		return s, false
	}
	return s[len(prefix):], true
}

func hasSuffix(s, suffix string) bool {
	return len(s) >= len(suffix) && s[len(s)-len(suffix):] == suffix
}
