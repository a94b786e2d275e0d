package servers

// This file has all guesses from the English names in a program. Add none: a running copy shows what changes, and
// observed.go lets that override them. An entry or a finding that rests on a guess says so, with guessedFrom.
// docs/reference/findings.md lists the table for users. Package resources knows libraries by their import paths.

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"unicode"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A guess is a meaning that a name suggests.
type guess int8

// The guesses. The table says what each of them is applied to.
const (
	nameOfScratch guess = iota
	nameOfCache
	nameOfClone
	nameOfDecoder
	nameOfInsertion
	nameOfRemoval
	nameOfLookup
	nameOfLocking
	nameOfProcess
	nameOfKey
	nameOfLifecycleFlag
	nameOfEnd
	nameOfID
	nameOfMask
	nameOfServeCommand
	nameOfOpening
	nameOfConstructor
	nameOfConnection
	nameOfContext
	nameOfLabel
	nameOfResult
	nameOfSignal
	nameOfReading
	nameOfEviction
	nameOfEvicted
	nameOfSecretValue
)

// guesses has the words that suggest each meaning. A word that begins with ~ may be any part of a name.
var guesses = [...]string{
	// What is state.
	nameOfScratch:       "pool pools buf scratch memo",                                                              // a library's variable or field is no state
	nameOfCache:         "cache cached caches",                                                                      // likewise, unless the library is a cache
	nameOfClone:         "clone copy",                                                                               // a function returns a value that nothing else has
	nameOfDecoder:       "unmarshal decode scan sscan sscanf fscan bind read",                                       // a function fills its argument of any type
	nameOfInsertion:     "add set store put push insert replace",                                                    // a method of a library's container adds a value
	nameOfRemoval:       "delete clear remove pop",                                                                  // a function takes something out
	nameOfLookup:        "load get pop",                                                                             // a method looks into its container
	nameOfLocking:       "lock unlock rlock runlock",                                                                // a library's function may return with a lock held
	nameOfProcess:       "instance node host process replica",                                                       // a random value names its process, and is no key
	nameOfKey:           "key keys secret salt",                                                                     // a library's random value is a key
	nameOfID:            "id next seq sequence serial",                                                              // a counter hands out IDs
	nameOfMask:          "mask",                                                                                     // a number selects a shard, and is no setting
	nameOfServeCommand:  "serve server daemon",                                                                      // a subcommand is the server
	nameOfOpening:       "open connect",                                                                             // a function takes the name of a driver
	nameOfConstructor:   "open new",                                                                                 // a function of an embedded database opens it
	nameOfEnd:           "close stop shutdown",                                                                      // a function is shutdown code
	nameOfEviction:      "pop remove delete del evict",                                                              // a function only keeps the books of a sweep
	nameOfEvicted:       "evicted evictions expired removed deleted",                                                // likewise for a variable
	nameOfLifecycleFlag: "closed closing stopped stopping shutdown shutting draining started running ready healthy", // a flag describes its process

	// Connections, and the work that their end leaves.
	nameOfConnection: "conn",                                                                           // an interface, or a library's type, is a connection
	nameOfContext:    "context ctx",                                                                    // a library's type belongs to one request
	nameOfLabel:      "id name",                                                                        // a field of a room is no data that outlasts its clients
	nameOfResult:     "done result reply err error",                                                    // a channel takes one result, and no stream of messages
	nameOfSignal:     "done quit stop ready notify wake signal",                                        // a channel is no semaphore
	nameOfReading:    "read reader recv receive next scan fscan fscanf fscanln decode peek copy parse", // a loop reads its client

	// Secrets. Most keys are those of a store, so that word alone hides nothing.
	nameOfSecretValue: "token tokens pwd otp totp ~password ~passwd ~passphrase ~secret ~credential ~csrf ~xsrf ~apitoken " + // it is to be hidden
		"~sessionid ~apikey ~privatekey ~signingkey ~sessionkey ~hmackey ~jwtkey",
}

// fits reports whether a name, in mixed caps or with underscores, has one of the guess's words.
func (g guess) fits(name string) bool {
	words := wordsOfName(name)
	for word := range strings.FieldsSeq(guesses[g]) {
		if part, isPart := strings.CutPrefix(word, "~"); isPart && strings.Contains(strings.Join(words, ""), part) {
			return true
		}
		if slices.Contains(words, word) {
			return true
		}
	}
	return false
}

func wordsOfName(name string) []string {
	var spaced strings.Builder
	previous := ' '
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			spaced.WriteByte('_')
		}
		spaced.WriteRune(unicode.ToLower(r))
		previous = r
	}
	return strings.Split(spaced.String(), "_")
}

// guessedFrom returns the end of a reason or a finding that rests on a name. It returns "" for an empty name.
func guessedFrom(name string) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(" (guessed from the name %s)", name)
}

// guessBehind returns what guessedFrom does if only a name gives an asset its role, and otherwise "".
func (s *survey) guessBehind(a asset) string {
	switch call, isCall := a.at.(*ast.CallExpr); {
	case a.role == holdsKey && !s.PackageOf(a.variable).IsOwn():
		return guessedFrom(a.variable.Name())
	case a.role == tracksProcess && isLifecycleFlag(a.variable) && s.stageOf(a.at) != atEnd:
		return guessedFrom(a.variable.Name())
	case a.role == holdsConnections:
		return guessedFrom(s.connectionNameIn(a.variable.Type(), map[types.Type]bool{}))
	case a.role == holdsState && isCall:
		// What the standard library's functions do is known.
		if callee := s.Object(call.Fun); s.PackageOf(callee) != nil && !s.IsStandard(callee) {
			return guessedFrom(callee.Name())
		}
	}
	return ""
}

// connectionNameIn returns the name of a type within t that counts as a connection only because of that name, or "".
func (s *survey) connectionNameIn(t types.Type, visited map[types.Type]bool) (name string) {
	if table, ok := t.Underlying().(*types.Map); ok && !visited[t] {
		visited[t] = true
		return cmp.Or(s.connectionNameIn(table.Key(), visited), s.connectionNameIn(table.Elem(), visited))
	}

	t = source.Pointee(elementType(t))
	if named, ok := t.(*types.Named); ok && s.isSocket(t) && !s.IsStandard(named.Obj()) && nameOfConnection.fits(named.Obj().Name()) {
		return named.Obj().Pkg().Name() + "." + named.Obj().Name()
	}
	if visited[t] || s.isSocket(t) || s.tieOf(t, map[types.Type]bool{}) != toSocket {
		return ""
	}
	visited[t] = true
	for field := range t.Underlying().(*types.Struct).Fields() {
		name = cmp.Or(name, s.connectionNameIn(field.Type(), visited))
	}
	return name
}
