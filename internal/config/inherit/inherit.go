// Package inherit is the grammar of the key inherit. It is apart from package duties since every program that reads
// settings has it, and needs no parser of Go.
//
//	entries, err := inherit.ParseList("defer leave in main.chat.listen, timer remove in main.main")
//
// # Failures
//
// The error quotes the first entry that is malformed, and says what is wanted.
package inherit

import (
	"fmt"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// A Kind says which statements an entry means, and what the heir does with them.
type Kind string

// The kinds of entries.
const (
	Defer Kind = "defer" // a defer statement: the heir runs the call
	After Kind = "after" // a statement that waits for a client: the heir runs the rest of its function
	From  Kind = "from"  // the same, but the heir first runs the statement again
	Timer Kind = "timer" // a call that makes a timer, or a go statement whose goroutine waits once
	Go    Kind = "go"    // a go statement: the heir starts the goroutine again
	With  Kind = "with"  // a statement that registers something, whose duty a callee records
)

var kinds = []Kind{Defer, After, From, Timer, Go, With}

// IsPosition reports whether the kind means any statement at the top level of a function, and not one of a certain form.
func (k Kind) IsPosition() bool { return k == After || k == From || k == With }

// An Entry is KIND [WORD] [since WORD] in FUNCTION. A word is an identifier, or several with dots, such as ctx.Done.
type Entry struct {
	Kind     Kind
	Word     string // empty means all statements of the kind
	Since    string // empty means that nothing is recorded before the statement
	Function string // a declaration, named as for the key join
}

// String returns the text that Parse reads.
func (e Entry) String() string {
	text := strings.TrimSpace(string(e.Kind) + " " + e.Word)
	if e.Since != "" {
		text += " since " + e.Since
	}
	return text + " in " + e.Function
}

var endOfEntry = regexp.MustCompile(`(?i)(\sin\s+[^\s,;]+\.[^\s,;]+)\s`)

// ParseList reads entries between commas, semicolons or ends of lines. It leaves out repetitions.
func ParseList(text string) (entries []Entry, err error) {
	// YAML joins lines without dashes by spaces, so an entry also ends with its function.
	text = endOfEntry.ReplaceAllString(text, "$1,")
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(",;\r\n", r) }) {
		if strings.TrimSpace(line) == "" {
			continue
		}
		entry, err := Parse(line)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	return entries, nil
}

// receiverSigns turns a method's name from a stack trace, such as main.(*chat).listen, into the form of the settings.
var receiverSigns = strings.NewReplacer("(", "", "*", "", ")", "")

// Parse reads one entry. It ignores the case of KIND, since and in, and empty parentheses behind a name.
func Parse(text string) (Entry, error) {
	words := strings.Fields(strings.ReplaceAll(text, "()", ""))
	refuse := func(reason string) (Entry, error) {
		return Entry{}, fmt.Errorf("%.200q: %s", strings.TrimSpace(text), reason)
	}
	const form = "want KIND [WORD] [since WORD] in FUNCTION, such as `defer leave in main.chat.listen`"

	if len(words) < 3 || !strings.EqualFold(words[len(words)-2], "in") {
		return refuse(form)
	}
	e := Entry{Kind: Kind(strings.ToLower(words[0])), Function: receiverSigns.Replace(words[len(words)-1])}

	// The keywords are told by their places, so a word may itself be "in" or "since".
	words = words[1 : len(words)-2]
	if n := len(words); n >= 2 && strings.EqualFold(words[n-2], "since") {
		e.Since, words = words[n-1], words[:n-2]
	}
	if len(words) == 1 {
		e.Word = words[0]
	}

	switch {
	case len(words) > 1:
		return refuse(form)
	case !slices.Contains(kinds, e.Kind):
		return refuse("the first word must be defer, after, from, timer, go or with")
	case !isWord(e.Word) || !isWord(e.Since):
		return refuse("a word must be a name from the statement, such as leave or room.leave")
	case e.Word == "" && e.Kind.IsPosition():
		return refuse(fmt.Sprintf("want a name from the statement after %s", e.Kind))
	case e.Since != "" && e.Kind == With:
		return refuse("with records nothing, so it takes no since")
	case !strings.Contains(strings.Trim(e.Function, "."), "."):
		return refuse("want the function with its package, such as main.serve or main.chat.listen")
	}
	return e, nil
}

func isWord(word string) bool {
	return word == "" || !slices.ContainsFunc(strings.Split(word, "."), func(name string) bool { return !token.IsIdentifier(name) })
}
