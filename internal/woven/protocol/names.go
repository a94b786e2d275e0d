package protocol

// maxLabelPart is the number of bytes of a name, and of a host, that a label has at most.
const maxLabelPart = 100

// Label returns what messages say of a process beside its number: "NAME on HOST", or only one of the
// two if they are the same or the other is empty. It cuts long ones, and replaces the characters
// that a terminal would not show as text.
func Label(name, host string) string {
	name, host = printable(Shorten(name, maxLabelPart)), printable(Shorten(host, maxLabelPart))
	switch {
	case name == "" || name == host:
		return host
	case host == "":
		return name
	}
	return name + " on " + host
}

// DescribeProcess returns "process 3 (LABEL)", or "process 3" if the label is empty.
func DescribeProcess(number uint32, label string) string {
	if label == "" {
		return "process " + decimal(uint64(number))
	}
	return "process " + decimal(uint64(number)) + " (" + label + ")"
}

func decimal(number uint64) (digits string) {
	for rest := number; rest > 0 || digits == ""; rest /= 10 {
		digits = string('0'+rune(rest%10)) + digits
	}
	return digits
}

// AddLabel puts a label into the text of an End that begins with the bare number of a process, as
// those of the hub do: it knows no names. Any other text is returned as it is.
func AddLabel(text string, labelOf func(process uint32) string) string {
	const sender, prefix = "distgear: ", "distgear: process "
	if len(text) < len(prefix) || text[:len(prefix)] != prefix {
		return text
	}

	number, rest := uint32(0), text[len(prefix):]
	for rest != "" && '0' <= rest[0] && rest[0] <= '9' {
		number, rest = 10*number+uint32(rest[0]-'0'), rest[1:]
	}
	if number == 0 || len(rest) < 2 || rest[0] != ' ' || rest[1] == '(' {
		return text
	}
	return sender + DescribeProcess(number, labelOf(number)) + rest
}

// Shorten cuts a text between two characters, so that it has at most limit bytes with the "..." that
// marks the cut. The limit is 3 or more.
func Shorten(text string, limit int) string {
	const mark = "..."
	if len(text) <= limit {
		return text
	}

	end := 0
	for start := range text {
		if start > limit-len(mark) {
			break
		}
		end = start
	}
	return text[:end] + mark
}

// printable replaces control characters, invalid bytes, and the characters that break a line or
// change its direction.
func printable(text string) string {
	characters := []rune(text)
	for i, c := range characters {
		if c < ' ' || 0x7f <= c && c < 0xa0 || 0x2028 <= c && c <= 0x202e || 0x2066 <= c && c <= 0x2069 || c == 0xfffd {
			characters[i] = '?'
		}
	}
	return string(characters)
}
