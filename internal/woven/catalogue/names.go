package catalogue

// This file has what packages strings and strconv would give.

// fieldName leaves out the type arguments of a generic owner, which may have commas and so fit into no list.
func fieldName(owner, field string) string {
	for i := range len(owner) {
		if owner[i] == '[' {
			return owner[:i] + "." + field
		}
	}
	return owner + "." + field
}

func cutLastDot(name string) (before, after string) {
	for i := len(name) - 1; i >= 0; i-- {
		if name[i] == '.' {
			return name[:i], name[i+1:]
		}
	}
	return "", name
}

// occursAt reports whether text has a whole name at an index. More of an import path may precede it, and a dot
// or a slash may follow.
func occursAt(text string, at int, name string) bool {
	end := at + len(name)
	if at < 0 || end > len(text) || text[at:end] != name {
		return false
	}
	return (at == 0 || !isOfWord(text[at-1]) && text[at-1] != '.' && text[at-1] != '-') && (end == len(text) || !isOfWord(text[end]))
}

func endsWithName(text, name string) bool { return occursAt(text, len(text)-len(name), name) }

func isOfWord(b byte) bool {
	return b >= 0x80 || b == '_' || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z'
}

func decimal(n uint64) string {
	digit := string(rune('0' + n%10))
	if n < 10 {
		return digit
	}
	return decimal(n/10) + digit
}

func hasPrefix(text, prefix string) bool {
	return len(text) >= len(prefix) && text[:len(prefix)] == prefix
}

func cut(text string, separator byte) (before, after string) {
	for i := range len(text) {
		if text[i] == separator {
			return text[:i], text[i+1:]
		}
	}
	return text, ""
}

// endOfBrackets returns the index behind the bracket that closes the first, or else the length.
func endOfBrackets(text string) int {
	depth := 0
	for i := range len(text) {
		switch text[i] {
		case '[':
			depth++
		case ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(text)
}

// digest is stored and listed by users, and so must never change.
func digest(text string) uint64 {
	sum := uint64(0xcbf29ce484222325)
	for i := range len(text) {
		sum = (sum ^ uint64(text[i])) * 0x100000001b3
	}
	return sum
}
