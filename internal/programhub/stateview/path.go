package stateview

// This file finds the part of a state that a path names.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/programhub/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	longestPath = 16 << 10 // bytes
	mostNames   = 40       // in a message
)

// A step is a field, or what a pair of brackets contains.
type step struct {
	text     string
	isQuoted bool
}

// handleOf returns the step to an entry of a map by its position, or to an element of a list by its ID.
func handleOf(number uint64) string { return "#" + strconv.FormatUint(number, 10) }

func (s step) asHandle() (uint64, bool) {
	digits, ok := strings.CutPrefix(s.text, "#")
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, ok && err == nil && !s.isQuoted
}

// cutStep splits the first step off the rest of a path, and reports whether it is well formed.
func cutStep(path string) (s step, rest string, ok bool) {
	if name, isField := strings.CutPrefix(path, "."); isField {
		end := strings.IndexAny(name+".", ".[")
		return step{text: name[:end]}, name[end:], end > 0
	}

	inner, hasBracket := strings.CutPrefix(path, "[")
	if inner = strings.TrimSpace(inner); strings.IndexAny(inner, "\"`") != 0 {
		s.text, rest, ok = strings.Cut(inner, "]")
		return stripOtherQuotes(strings.TrimSpace(s.text)), rest, hasBracket && ok && s.text != ""
	}

	quoted, _ := strconv.QuotedPrefix(inner)
	text, err := strconv.Unquote(quoted)
	rest, ok = strings.CutPrefix(strings.TrimSpace(inner[len(quoted):]), "]")
	return step{text, true}, rest, hasBracket && ok && err == nil
}

// stripOtherQuotes accepts the quotes that fit within a shell's double ones, and those of word processors.
func stripOtherQuotes(text string) step {
	for _, quotes := range [][2]string{{"'", "'"}, {"“", "”"}, {"‘", "’"}} {
		inner, opens := strings.CutPrefix(text, quotes[0])
		if inner, closes := strings.CutSuffix(inner, quotes[1]); opens && closes {
			return step{inner, true}
		}
	}
	return step{text: text}
}

// cutRoot returns the root with which a path begins, and the rest. The end of a root's name is enough.
func cutRoot(roots []member, path string) (root member, rest string) {
	var matches []member
	best := 0
	for _, root := range roots {
		for i := range len(root.name) {
			after, ok := strings.CutPrefix(path, root.name[i:])
			if !ok || i > 0 && !strings.ContainsAny(root.name[i-1:i], "./") || strings.IndexAny(after+".", ".[") != 0 {
				continue
			}

			// The longest match wins, and among those a whole name.
			score := 2*len(root.name[i:]) - min(i, 1)
			if score > best {
				best, matches, rest = score, nil, after
			}
			if score == best {
				matches = append(matches, root)
			}
		}
	}

	if len(matches) == 0 {
		giveUp(status.NotFound, "the path %.300q begins with no root; the state has %s", path, joinNames(roots))
	}
	if len(matches) > 1 {
		giveUp(status.BadRequest, "the path %.300q fits several roots: %s", path, joinNames(matches))
	}
	return matches[0], rest
}

func joinNames(members []member) string {
	var names []string
	for _, m := range members[:min(len(members), mostNames)] {
		names = append(names, m.name)
	}
	if len(names) == 0 {
		return "none"
	}
	if len(members) > mostNames {
		names = append(names, "and more")
	}
	return strings.Join(names, ", ")
}

// A part is what a path names: a value, or else all roots, or the key and the value of an entry.
type part struct {
	value   value
	members []member
}

// find returns the part at a path, and the path with the whole name of its root.
func (r *reader) find(path string) (p part, found string) {
	if path = strings.TrimPrefix(strings.TrimSpace(path), "."); path == "" {
		return part{members: r.roots()}, ""
	}
	if len(path) > longestPath {
		giveUp(status.BadRequest, "the path is longer than %d bytes", longestPath)
	}

	root, path := cutRoot(r.roots(), path)
	for p.value, found = root.value, root.name; path != ""; {
		s, rest, ok := cutStep(path)
		if !ok {
			giveUp(status.BadRequest, `the path is malformed at %.300q; write it as in Go: srv.carts["anna"].items[0]`, path)
		}
		if r.isExhausted() {
			giveUp(status.BadRequest, "the path has too many steps")
		}
		p = p.enter(s, found)
		found, path = found+path[:len(path)-len(rest)], rest
	}
	return p, found
}

// enter takes one step from the part at a path.
func (p part) enter(s step, path string) part {
	v, _ := p.value.resolve()
	p.value.refuseHidden(path)
	v.refuseForShape(path)

	switch {
	case !v.exists():
		return part{value: findMember(p.members, s, path)}
	case v.isList():
		return part{value: v.findInList(s, path)}
	case v.kind() == catalogue.Struct:
		return part{value: findMember(v.fields(), s, path)}
	case v.kind() == catalogue.Map:
		return v.findEntry(s, path)
	}

	elements, _ := v.sequence()
	if elements.at == nil {
		giveUp(status.NotFound, "%s has no part %.300q: it is nil, or a single value (%s)", path, s.text, v.typ.Name)
	}
	i, err := strconv.ParseUint(s.text, 10, 64)
	if err != nil || i >= elements.length {
		giveUp(status.NotFound, "%s has no index %.300q: its length is %d", path, s.text, elements.length)
	}
	return part{value: elements.at(i)}
}

func findMember(members []member, s step, path string) value {
	i := slices.IndexFunc(members, func(m member) bool { return m.name == s.text })
	if i < 0 {
		giveUp(status.NotFound, "%s has no shared field %.300q; it has %s", path, s.text, joinNames(members))
	}
	return members[i].value
}

func (v value) findEntry(s step, path string) (p part) {
	m, ok := v.asMap()
	if !ok {
		giveUp(status.NotFound, "%s has no key %.300q: it is nil, or opaque", path, s.text)
	}
	if e, ok := m.lookUp(s); ok {
		return part{value: m.element(e)}
	}

	if position, isHandle := s.asHandle(); isHandle {
		m.scan(position, func(e entry) bool {
			if e.position == position {
				p.members = m.pair(e)
			}
			return false
		})
	} else if !m.hasNames() {
		giveUp(status.BadRequest, "a path cannot name a key of the type %s; show all of %s instead", m.keyType.Name, path)
	}

	if p.members == nil {
		giveUp(status.NotFound, "%s has no key %.300q", path, s.text)
	}
	return p
}

func (v value) findInList(s step, path string) (element value) {
	if id, ok := s.asHandle(); ok {
		element = v.elementWithID(id)
	} else if i, err := strconv.ParseUint(s.text, 10, 64); err == nil {
		for element = v.elementAfter(v.field("root")); i > 0 && element.exists(); i-- {
			if element = v.elementAfter(element); v.isExhausted() {
				giveUp(status.BadRequest, "the element %s is too far from the front of %s; show the list, page by page", s.text, path)
			}
		}
	}

	if !element.exists() {
		giveUp(status.NotFound, "%s has no element %.300q", path, s.text)
	}
	return element
}
