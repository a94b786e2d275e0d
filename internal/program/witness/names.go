package witness

// This file turns the linker's names into those of the source and of the settings.

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

var (
	typeArguments = regexp.MustCompile(`\[[^\[\]]*\]`)

	// literalSuffix matches what the compiler adds to a function's name for the literals in it.
	literalSuffix = regexp.MustCompile(`(\.(func|gowrap|deferwrap)(\d+|_\w+)?|\.\d+|-range\d+|-fm)+$`)

	majorVersion = regexp.MustCompile(`[./]v\d+$`)
)

func changeOf(steps []protocol.PlaceStep) (c Change) {
	for _, s := range steps {
		step := Step{Name: s.Name}
		switch s.Kind {
		case protocol.PlaceVariable:
			step.Kind, step.Package = Variable, s.Scope
		case protocol.PlaceField, protocol.PlaceOwnField:
			dot := strings.LastIndexByte(s.Scope, '.')
			step.Kind, step.Package, step.Owner = Field, s.Scope[:max(dot, 0)], s.Scope[dot+1:]
			c.IsInRoot = c.IsInRoot || s.Kind == protocol.PlaceOwnField
		case protocol.PlaceCaptured:
			step.Kind = Captured
			step.Package, step.Owner = splitFunction(s.Scope)
		default:
			step.Kind = Local
			step.Package, step.Owner = splitFunction(s.Scope)
		}
		c.Path = append(c.Path, step)
	}
	return c
}

// splitFunction returns the package and the declared function of a name such as "a/b%2ec.(*T[int]).run.func1".
func splitFunction(symbol string) (pkg, function string) {
	for typeArguments.MatchString(symbol) {
		symbol = typeArguments.ReplaceAllString(symbol, "")
	}
	last := strings.LastIndexByte(symbol, '/') + 1
	element, function, _ := strings.Cut(symbol[last:], ".")
	if unescaped, err := url.PathUnescape(element); err == nil {
		element = unescaped
	}
	return symbol[:last] + element, strings.NewReplacer("(*", "", ")", "").Replace(literalSuffix.ReplaceAllString(function, ""))
}

// String returns the step as settings name it, such as "main.server.sessions".
func (s Step) String() string {
	// The end of an import path names a package whatever the package calls itself.
	pkg := path.Base(s.Package)
	if versioned := majorVersion.FindString(s.Package); strings.HasPrefix(versioned, "/") {
		pkg = path.Base(strings.TrimSuffix(s.Package, versioned)) + versioned
	}
	return strings.Join(slices.DeleteFunc([]string{pkg, s.Owner, s.Name}, func(part string) bool { return part == "" || part == "." }), ".")
}

// Place returns the variable or field that has changed.
func (c Change) Place() Step { return c.Path[len(c.Path)-1] }

// String returns the place, and where the way to it begins.
func (c Change) String() string {
	text := c.Place().String()
	if place := c.Place(); place.Name == "" && place.Kind == Field {
		text = "a " + text
	} else if place.Name == "" {
		text = "a variable of " + text
	}
	if first := c.Path[0]; len(c.Path) > 1 && first.Name != "" {
		text += ", reachable from " + first.String()
	}
	return text
}

// Remedy says how to share the place, as far as that is known without the source.
func (c Change) Remedy() string {
	const ask = "`distgear init -print -test COMMAND` finds the settings for it"
	switch first := c.Path[0]; {
	case c.IsInRoot:
		return "add " + first.String() + " to shared"
	case first.Kind == Variable, first.Kind == Captured:
		return "add " + first.String() + " to roots, and its lock if that is elsewhere"
	case first.Kind == Field && first.Owner != "":
		first.Name = ""
		return "add the variable that keeps the " + first.String() + " to roots; " + ask
	}
	return "a goroutine keeps it; " + ask
}

// IsListed reports whether one of some entries of the settings names a step on the way to the place.
func (c Change) IsListed(entries []string) bool {
	return slices.ContainsFunc(c.Path, func(s Step) bool {
		rest := strings.TrimPrefix("."+s.Owner+"."+s.Name, "..")
		rest = "." + strings.TrimPrefix(rest, ".")

		// A binary has only the paths of its packages. Those of go-cache and yaml.v3 have the name as one word.
		words := strings.FieldsFunc(path.Base(majorVersion.ReplaceAllString(s.Package, "")), func(r rune) bool { return r == '-' || r == '.' })
		return slices.ContainsFunc(entries, func(entry string) bool {
			pkg, found := strings.CutSuffix(entry, rest)
			return found && (strings.HasSuffix("/"+s.Package, "/"+pkg) || slices.Contains(words, pkg) || strings.Join(words, "") == pkg)
		})
	})
}

// Merge returns the changes of both lists, each once.
func Merge(known, more []Change) []Change {
	for _, c := range more {
		if !Contains(known, c) {
			known = append(known, c)
		}
	}
	return known
}

// Contains reports whether a list has a change with the path of c.
func Contains(changes []Change, c Change) bool {
	return slices.ContainsFunc(changes, func(other Change) bool { return slices.Equal(other.Path, c.Path) })
}
