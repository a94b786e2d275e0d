package commands

// This file splits the script of "sh -c" into programs and other words.

// A script is plain if its text shows all that it runs and names: it has only words, quotes, pipes, lists and
// redirections. Of any other script the lists have what can be seen.
type script struct {
	isPlain         bool
	programs, words []string // a program is listed once

	rest       string
	hasProgram bool // the present command has had its first word
	isTarget   bool // the next word follows a redirection
}

var (
	// harmlessBuiltins start no program, and do not change what a later word means.
	harmlessBuiltins = [...]string{"echo", "printf", "true", "false", ":", "test", "[", "exit", "set", "wait"}

	// prefixes are followed by a command.
	prefixes = [...]string{"exec", "!", "if", "then", "elif", "else", "while", "until", "do", "{", "time"}

	// otherBuiltins make a script run or name what its words do not show, or belong to a compound command.
	otherBuiltins = [...]string{"cd", "pushd", "popd", "eval", "source", ".", "export", "alias", "trap", "read", "for", "case", "done", "fi", "esac", "}"}
)

func readScript(text string) *script {
	s := &script{isPlain: true, rest: text}
	for s.rest != "" {
		switch c := s.rest[0]; {
		case c == ' ' || c == '\t':
			s.rest = s.rest[1:]
		case hasPrefix(s.rest, "\\\n"):
			s.rest = s.rest[2:]
		case c == '#':
			s.rest = s.rest[index(s.rest+"\n", "\n"):]
		case c == '<' || c == '>' || hasPrefix(s.rest, "&>"):
			s.readRedirection()
		case isOneOf(c, "|&;\n()`"):
			s.isPlain = s.isPlain && !isOneOf(c, "()`")
			s.rest, s.hasProgram = s.rest[1:], false
		default:
			s.addWord(s.readWord())
		}
	}
	return s
}

func (s *script) readRedirection() {
	s.isPlain = s.isPlain && !hasPrefix(s.rest, "<<") // the lines of a here-document are no commands
	for s.rest != "" && isOneOf(s.rest[0], "<>&|") {
		s.rest = s.rest[1:]
	}
	s.isTarget = true
}

// readWord returns the next word without its quotes.
func (s *script) readWord() string {
	var word []byte
	var quote byte // the one that is open, or 0
	for ; s.rest != "" && (quote != 0 || !isOneOf(s.rest[0], " \t\n|&;()<>`")); s.rest = s.rest[1:] {
		switch c := s.rest[0]; {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '\'' || c == '"'):
			quote = c
		case c == '\\' && len(s.rest) > 1 && (quote == 0 || quote == '"' && isOneOf(s.rest[1], "$`\"\\")):
			s.rest = s.rest[1:]
			word = append(word, s.rest[0])
		default:
			expands := quote != '\'' && (c == '$' || c == '`') || quote == 0 && c == '{'
			s.isPlain = s.isPlain && !expands
			word = append(word, c)
		}
	}
	s.isPlain = s.isPlain && quote == 0
	return string(word)
}

func (s *script) addWord(word string) {
	isDescriptor := len(word) == 1 && isOneOf(word[0], "0123456789") && s.rest != "" && isOneOf(s.rest[0], "<>")
	equals := index(word, "=")

	switch {
	case isDescriptor:
	case s.isTarget || s.hasProgram:
		s.words, s.isTarget = append(s.words, word), false
	case equals > 0 && index(word[:equals], "/") < 0:
		s.isPlain = s.isPlain && word[:equals] != "PATH"
		s.words = append(s.words, word[equals+1:])
	case contains(prefixes[:], word):
	case contains(otherBuiltins[:], word):
		s.isPlain, s.hasProgram = false, true
	default:
		s.hasProgram = true
		if !contains(harmlessBuiltins[:], word) && !contains(s.programs, word) {
			s.programs = append(s.programs, word)
		}
	}
}
