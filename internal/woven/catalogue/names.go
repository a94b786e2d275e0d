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
