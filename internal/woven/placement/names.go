package placement

// This file turns the compiler's names of functions into those that distgear check uses.

// A Function is what the name of a function in a stack trace says about the source.
type Function struct {
	// Declared is the function or method of the source that it is, or lies in, without type arguments.
	Declared string

	Literal bool // it is a function literal
	Wrapper bool // the compiler has made it, to pass the arguments of a go statement
}

// ParseFunction takes a name such as "example.com/pool.(*Pool[...]).run.func1.2" apart.
func ParseFunction(name string) (f Function) {
	rest := afterLastSlash(name)
	folder := name[:len(name)-len(rest)]
	pkg, rest := cutAt(withoutTypeArguments(rest), '.')
	f.Declared = folder + unescapeDots(pkg)

	mark := "" // of a method value, or of the body of a loop over a function
	for first := true; rest != ""; first = false {
		var part string
		isInLoopBody := mark != ""
		part, rest = cutAt(rest, '.')
		part, mark = cutAt(part, '-')

		switch {
		case first:
			f.Declared += "." + part // whatever it is called
		case isNumbered(part, "gowrap"):
			f.Wrapper = true
		case isNumbered(part, "func"), isInLoopBody && isNumbered(part, ""):
			f.Literal = true
		case !f.Literal && !isNumbered(part, "") && !isNumbered(part, "deferwrap"):
			f.Declared += "." + part
		}
	}
	return f
}

func withoutTypeArguments(name string) string {
	for i := range len(name) {
		if rest, ok := cutPrefix(name[i:], "[...]"); ok {
			return name[:i] + withoutTypeArguments(rest)
		}
	}
	return name
}

// isNumbered reports whether a part of a name is a prefix and a number.
func isNumbered(part, prefix string) bool {
	digits, ok := cutPrefix(part, prefix)
	for _, c := range digits {
		ok = ok && '0' <= c && c <= '9'
	}
	return ok && digits != ""
}

func cutAt(s string, separator byte) (before, after string) {
	for i := range len(s) {
		if s[i] == separator {
			return s[:i], s[i+1:]
		}
	}
	return s, ""
}
