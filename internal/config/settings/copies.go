package settings

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/config/inherit"
)

// Copies says what the copies of a server share. It belongs to the program's source, so only the file sets it.
type Copies struct {
	Roots, Own, Shared []string
	Join               string
	Unlocked           string // "allow" or empty

	Active   string   // "one", "all", or empty, which means all
	Shutdown string   // "own", "shared", or empty, which means own with one active copy and shared otherwise
	Settings []string // the fields that follow the deployment
	Inherit  []string // the statements whose work another copy does if theirs ends first
	Accept   []string // the findings of `distgear check` that the user accepts

	Hidden []string // the fields, types and roots that no view shows
	Shown  []string // those that an earlier build has hidden, and that views may show again

	Statistics []string // the fields, structs and roots whose counters are committed late

	// These say how the build differs from the stored state. An entry of the last is old=new.
	Dropped, Added, Renamed []string

	Empty []string // the fields whose nil maps are made empty
}

// The kinds of the settings of copies.
var (
	active      = kind[string]{name: "word", parse: parseActive}
	storedNames = listOf(parseStoredNames)
	inherited   = listOf(parseInherited)
	renamings   = kind[[]string]{name: "list", parse: parseRenamings, decode: readRenamings}
	lease       = kind[time.Duration]{name: "duration", parse: parseLease, lazy: true}
)

// AreMeant reports whether the program is to run as copies. With one active copy it needs no roots: a chat may keep
// nothing but its connections.
func (c Copies) AreMeant() bool { return len(c.Roots) > 0 || c.Active == "one" }

// HiddenInSource returns the entries of Hidden that the program must declare. What it has dropped, only the state has.
func (c Copies) HiddenInSource() []string {
	return slices.DeleteFunc(slices.Clone(c.Hidden), func(name string) bool { return slices.Contains(c.Dropped, name) })
}

func parseActive(text string) (string, error) {
	if strings.TrimSpace(text) == "1" {
		return "one", nil
	}
	return parseChoice(text, "one", "all")
}

// parseInherited returns the entries of inherit, each in the form that inherit.Entry.String gives it.
func parseInherited(text string) (texts []string, err error) {
	entries, err := inherit.ParseList(text)
	for _, entry := range entries {
		texts = append(texts, entry.String())
	}
	return texts, err
}

// readRenamings reads the entries of renamed from a text, a list or a mapping.
func readRenamings(n *yaml.Node) ([]string, error) {
	text, err := readValue(flattenPairs(n), true)
	if err != nil {
		return nil, err
	}
	return parseRenamings(strings.TrimSpace(text))
}

// flattenPairs turns a mapping, or a list with mappings, into a list of texts "key=value".
func flattenPairs(n *yaml.Node) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	switch n.Kind {
	case yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: pair[0].Value + "=" + pair[1].Value})
		}
	case yaml.SequenceNode:
		for _, item := range n.Content {
			list.Content = append(list.Content, flattenPairs(item).Content...)
		}
	default:
		list.Content = append(list.Content, n)
	}
	return list
}

var (
	// storedName matches a package's path, and names behind it. These may have type arguments, or be a receiver. An @
	// binds a name to a build, and a # precedes a constant's value or a type's digest.
	storedName = regexp.MustCompile(`^([\pL\d_.~%+-]+/)*[\pL\d_~%+-]+(\.([\pL\d_·@#-]+(\[[^=]+\])?|\(\*[\pL\d_]+(\[[^=]+\])?\)))+$`)

	// packagePath matches a path that cannot be taken for a storedName.
	packagePath = regexp.MustCompile(`^([\pL\d_.~%+-]+/)*[\pL\d_~%+-]+$`)

	renamingSign = regexp.MustCompile(`\s*(=>|->|→|=)\s*`)
)

func checkStoredName(name string) error {
	if !storedName.MatchString(name) {
		return fmt.Errorf("%.100q is not the full name of a type, field, root or function: want one such as main.Cart or main.Cart.sum", name)
	}
	return nil
}

// parseStoredNames checks only the form of names. They may be those of an earlier build.
func parseStoredNames(text string) (names []string, err error) {
	for _, name := range SplitList(text) {
		if err := checkStoredName(name); err != nil {
			return nil, err
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// parseRenamings returns entries old=new, without spaces.
func parseRenamings(text string) (entries []string, err error) {
	newNames := map[string]string{}
	for _, entry := range SplitList(renamingSign.ReplaceAllString(text, "=")) {
		from, to, _ := strings.Cut(entry, "=")
		if from == "" || to == "" || strings.Contains(to, "=") {
			return nil, fmt.Errorf("%.200q: want the old name, = and the new one, such as main.Cart.sum=main.Cart.total", entry)
		}

		// Beside a full name, a bare word is more likely a field without its type than a package.
		arePackages := packagePath.MatchString(from) && packagePath.MatchString(to)
		for _, name := range []string{from, to} {
			isPackage := arePackages || packagePath.MatchString(name) && strings.Contains(name, "/")
			if err := checkStoredName(name); err != nil && !isPackage {
				return nil, err
			}
		}

		switch earlier := newNames[from]; {
		case from == to:
			return nil, fmt.Errorf("%s is renamed to itself", from)
		case earlier == "":
			newNames[from], entries = to, append(entries, entry)
		case earlier != to:
			return nil, fmt.Errorf("%s has two new names, %s and %s", from, earlier, to)
		}
	}
	return entries, nil
}

// checkUpgrade refuses keys that contradict each other. It also returns one of those keys.
func (c *Copies) checkUpgrade() (key string, err error) {
	for _, name := range c.Shown {
		if slices.Contains(c.Hidden, name) {
			return "shown", fmt.Errorf("%s is both hidden and shown: remove one of the two", name)
		}
	}
	for _, entry := range c.Renamed {
		if from, _, _ := strings.Cut(entry, "="); slices.Contains(c.Dropped, from) {
			return "renamed", fmt.Errorf("%s is both renamed and dropped: remove one of the two", from)
		}
	}
	return "", nil
}

// The limits of a lease. A hub waits a day at most, and a copy must never count on more than its hub grants.
const (
	shortestLease = 200 * time.Millisecond
	longestLease  = time.Hour
)

func parseLease(text string) (time.Duration, error) {
	d, err := durations.Parse(text)
	if err == nil && (d < shortestLease || d > longestLease) {
		err = fmt.Errorf("want %v to %v, not %v", shortestLease, longestLease, d)
	}
	return d, err
}
