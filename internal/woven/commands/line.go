// Package commands has the decisions about child processes that may run on other machines: whether the setting
// commands lists one, which files it names, which machine gets it, and what a repetition must print. It is pure, is
// compiled into every woven program, and therefore imports nothing.
package commands

// A Line is what the path and the arguments of a command show.
type Line struct {
	// Name is what the user would have to list: the program, or the programs of a shell's plain script.
	Name string

	// Entries are those of the setting that cover the command. It may leave home's machine only if it has any.
	Entries []string

	// Programs are the executables that it runs. One without a slash is looked up in PATH. A script that is not plain
	// may run others, and some of its words may be no programs.
	Programs []string

	// Words are the arguments, or the words of a script, that may name files.
	Words []string
}

var shells = [...]string{"sh", "bash", "dash", "ash", "ksh", "zsh"}

// Read judges a command by the path of its executable and its arguments, of which the first is its name.
//
// Many programs start everything through a shell. So a plain script counts as listed if all its programs are.
func Read(path string, args, listed []string) Line {
	if index(path, "/") < 0 {
		path = "./" + path // the kernel does not search PATH
	}
	line := Line{Name: base(path), Programs: []string{path}, Words: args[min(1, len(args)):]}
	if entry := entryOf(path, listed); entry != "" {
		line.Entries = []string{entry}
	}

	if !contains(shells[:], line.Name) || len(args) < 3 || !isScriptFlag(args[1]) {
		return line
	}
	s := readScript(args[2])
	line.Programs, line.Words = append(line.Programs, s.programs...), append(s.words, args[3:]...)
	if !s.isPlain || len(s.programs) == 0 {
		return line
	}

	var entries []string
	line.Name = ""
	for _, program := range s.programs {
		if entry := entryOf(program, listed); entry != "" {
			entries = append(entries, entry)
		}
		line.Name += ", " + base(program)
	}
	line.Name = line.Name[len(", "):]
	if len(entries) == len(s.programs) || line.Entries != nil {
		line.Entries = append(line.Entries, entries...)
	}
	return line
}

// isScriptFlag recognises -c, also beside -e, -u and -x. A login shell would run its machine's profile.
func isScriptFlag(flag string) bool {
	for i := 1; i < len(flag); i++ {
		if !isOneOf(flag[i], "ceux") {
			return false
		}
	}
	return hasPrefix(flag, "-") && index(flag, "c") > 0
}

// entryOf returns the entry that is the end of a program's path, or "".
func entryOf(path string, listed []string) string {
	for _, entry := range listed {
		end := entry
		if hasPrefix(end, "./") {
			end = end[len("./"):]
		}
		if path == entry || hasSuffix("/"+path, "/"+end) {
			return entry
		}
	}
	return ""
}

// Paths returns the parts of a word that a program may take for paths, as in --out=/tmp/x, -I/usr/include and
// a.png,b.png. Most are none, and name no file.
//
// Only the program knows where the name of a flag ends, as in -isystem/usr and -xfarchive. So a path may begin behind
// each of its letters.
func Paths(word string) (paths []string) {
	for start := range len(word) {
		rest := word[start:]
		leavesFolder := rest[0] == '/' || hasPrefix(rest, "../") || rest == ".."
		switch {
		case start == 0 && rest[0] != '-':
		case start == 0:
			continue
		case isOneOf(word[start-1], beforeValues):
		case leavesFolder && isOneOf(word[start-1], beforeWords):
		case endsInFlag(word[:start]) && !isOneOf(rest[0], beforeValues+beforeWords):
		default:
			continue
		}

		paths = append(paths, rest)
		if comma := index(rest, ","); comma > 0 {
			paths = append(paths, rest[:comma])
		}
	}
	return paths
}

// These characters precede a value within an argument, and a word within a text.
const beforeValues, beforeWords = "=:,@", " \t\n;'\"("

// endsInFlag reports whether a text ends with one dash and a name, as -I and -Wl,-L do.
func endsInFlag(text string) bool {
	const longestName = 24

	for i := len(text) - 1; i >= max(len(text)-1-longestName, 0); i-- {
		switch c := text[i]; {
		case c == '-':
			return i < len(text)-1 && (i == 0 || isOneOf(text[i-1], beforeValues+beforeWords))
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		default:
			return false
		}
	}
	return false
}

// AddedVariables returns the variables that a command gets, and that the program does not have itself. They may name
// files, as arguments do. PATH and PWD are left out, since the executables and the working directory are compared anyway.
func AddedVariables(ofCommand, ofProgram []string) (added []string) {
	for _, variable := range ofCommand {
		if !hasPrefix(variable, "PATH=") && !hasPrefix(variable, "PWD=") && !contains(ofProgram, variable) {
			added = append(added, variable)
		}
	}
	return added
}

// MeansOwnMachine reports whether a word has a meaning that depends on the machine or its user.
func MeansOwnMachine(word string) bool {
	return hasPrefix(word, "~") || index(word, "localhost") >= 0 || index(word, "127.0.0.1") >= 0 || index(word, "[::1]") >= 0
}

var devices = [...]string{
	"/dev/null", "/dev/zero", "/dev/random", "/dev/urandom",
	"/dev/stdin", "/dev/stdout", "/dev/stderr", "/dev/fd/0", "/dev/fd/1", "/dev/fd/2",
}

// IsEverywhere reports whether a path means the same to a command on any machine.
func IsEverywhere(path string) bool { return contains(devices[:], path) }

func base(path string) string {
	start := len(path)
	for start > 0 && path[start-1] != '/' {
		start--
	}
	return path[start:]
}

func contains(list []string, s string) bool {
	for _, each := range list {
		if each == s {
			return true
		}
	}
	return false
}

func isOneOf(c byte, set string) bool {
	for i := range len(set) {
		if set[i] == c {
			return true
		}
	}
	return false
}

func index(s, part string) int {
	for i := range len(s) {
		if hasPrefix(s[i:], part) {
			return i
		}
	}
	return -1
}

func hasPrefix(s, prefix string) bool { return len(s) >= len(prefix) && s[:len(prefix)] == prefix }

func hasSuffix(s, suffix string) bool {
	return len(s) >= len(suffix) && s[len(s)-len(suffix):] == suffix
}
