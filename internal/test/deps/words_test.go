package deps

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// An avoidedWord has a better-known replacement in every context. Words that also have a proper use, such as "answer",
// "room" and "behind", are left to the writer.
type avoidedWord struct {
	pattern *regexp.Regexp
	write   string
}

func avoid(pattern, write string) avoidedWord {
	// A word that adjoins one of these characters is part of a code, a flag or a path, such as unsafe-heir.
	const apart = `[^\w/-]`
	pattern = strings.ReplaceAll(pattern, " ", `\s+`)
	return avoidedWord{regexp.MustCompile(`(?i)(?:^|` + apart + `)(` + pattern + `)(?:$|` + apart + `)`), write}
}

// woven is the term for instrumented code among contributors, so their pages may use it.
var woven = avoid(`woven`, "instrumented")

var avoidedWords = []avoidedWord{
	avoid(`mend(?:s|ed|ing)?`, "fix, or edit"),
	avoid(`heirs?`, "successor"),
	avoid(`duty|duties|debts?`, "inherited work"),
	woven,
	avoid(`(?:stands?|standing|stood) still`, "pauses, or blocks"),
	avoid(`(?:goes|going|went|(?-i:go)) on`, "continues, or resumes"),
	avoid(`anew`, "again, or restarts"),
	avoid(`at once`, "immediately, concurrently, or at a time"),
	avoid(`take-overs?`, "failover"),
	avoid(`travels|travell?ed|(?:may|can|cannot) travel`, "migrates, or is sent"),
	avoid(`sealed`, "encrypted"),
	avoid(`folders?`, "directory"),
	avoid(`for good`, "permanently"),
	avoid(`for ever`, "forever"),
	avoid(`whoever`, "the caller, or anyone who"),
}

// findAvoided calls found with the offset and the spelling of each avoided word in text.
func findAvoided(text string, found func(offset int, spelling string, word avoidedWord)) {
	for _, word := range avoidedWords {
		for _, match := range word.pattern.FindAllStringSubmatchIndex(text, -1) {
			found(match[2], text[match[2]:match[3]], word)
		}
	}
}

// proseOf blanks out a page's code, comments, link targets and quoted messages. It keeps the numbers of the lines.
func proseOf(page string) string {
	for _, other := range []*regexp.Regexp{fencedCode, pageComment, inlineCode, pageLink, quotation} {
		page = other.ReplaceAllStringFunc(page, func(text string) string {
			return "…" + strings.Repeat("\n", strings.Count(text, "\n"))
		})
	}
	return page
}

// TestWordsOfPages: the manual uses the words that its readers know and search for.
func TestWordsOfPages(t *testing.T) {
	for _, page := range append(pagesBelow(t, "docs"), "README.md") {
		isForContributors := strings.HasPrefix(page, "docs/internals/") || strings.HasPrefix(page, "docs/adr/")
		prose := proseOf(readText(t, page))
		findAvoided(prose, func(offset int, spelling string, word avoidedWord) {
			if word != woven || !isForContributors {
				t.Errorf("%s:%d has %q; write: %s", page, 1+strings.Count(prose[:offset], "\n"), spelling, word.write)
			}
		})
	}
}

// withoutMessages lists the directories whose strings TestWordsOfMessages does not read.
var withoutMessages = []string{
	// These are not part of the product.
	"bench/", "examples/", "tools/", "internal/test/",

	// Replicas of two releases must put equal bytes into their outputs and snapshots.
	"internal/machine/", "internal/ledger/fsm/", "internal/ledger/work/",
}

// frozenTexts are parts of messages that must keep their words, each with the reason.
var frozenTexts = map[string]string{
	"cannot go on in another shape": "journal.NeedsOtherVersion looks for it in reasons that any release has stored",
	`"travels" in JSON`:             "it names a value in the JSON of distgear check, by which scripts filter",
	"(sealed with the key ":         "it replaces a value in JSON, where clients such as the console recognize it",
	"\x00sealed ":                   "it begins stored texts",
	"the handler cannot go on: ":    "runs store this error, and errors.Is compares it by its text",
}

// TestWordsOfMessages: errors, logs and help use the same words as the manual.
func TestWordsOfMessages(t *testing.T) {
	unused := maps.Clone(frozenTexts)
	fset := token.NewFileSet()

	// The tree of load lacks the sources that only the patched Go compiles.
	for _, name := range textFiles(t) {
		if !hasMessages(name) {
			continue
		}
		file, err := parser.ParseFile(fset, name, readText(t, name), parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		eachMessage(file, func(pos token.Pos, message string) {
			for frozen := range frozenTexts {
				if strings.Contains(message, frozen) {
					message = strings.ReplaceAll(message, frozen, " ")
					delete(unused, frozen)
				}
			}
			findAvoided(message, func(_ int, spelling string, word avoidedWord) {
				t.Errorf("%s has %q; write: %s", fset.Position(pos), spelling, word.write)
			})
		})
	}

	for frozen, reason := range unused {
		t.Errorf("no message has %q, which must not change: %s", frozen, reason)
	}
}

// hasMessages reports whether a file is product code whose messages can be reworded.
func hasMessages(name string) bool {
	if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") {
		return false
	}
	return !slices.ContainsFunc(withoutMessages, func(dir string) bool { return strings.HasPrefix(name, dir) })
}

// eachMessage calls visit for each string literal that contains a space. It omits the texts of exported sentinel errors,
// which errors.Is compares between processes of different releases.
func eachMessage(file *ast.File, visit func(pos token.Pos, message string)) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ValueSpec:
			isSentinel := strings.HasPrefix(n.Names[0].Name, "Err") && len(n.Values) == 1 && calledName(n.Values[0]) == "errors.New"
			return !isSentinel
		case *ast.BasicLit:
			if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING && strings.Contains(text, " ") {
				visit(n.Pos(), text)
			}
		}
		return true
	})
}

// TestFindAvoided: the words are found in prose, and nowhere else.
func TestFindAvoided(t *testing.T) {
	for page, want := range map[string]string{
		"Mend it, and the heir goes\non.":               "Mend, heir, goes\non",
		"[a folder](folder.md#heir) of their commends":  "folder",
		"Go on Linux reports unsafe-heir in docs/woven": "",
		"`anew`, \"at once\" <!-- whoever -->":          "",
		"```\nanew\n```\nfor good":                      "for good",
	} {
		var got []string
		findAvoided(proseOf(page), func(_ int, spelling string, _ avoidedWord) { got = append(got, spelling) })
		if strings.Join(got, ", ") != want {
			t.Errorf("%q has %q, want %q", page, got, want)
		}
	}
}
