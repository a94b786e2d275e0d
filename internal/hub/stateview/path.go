package stateview

// This file finds the part of a state that a path names.

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	longestPath = 16 << 10 // bytes
	mostNames   = 40       // in a message

	// Keys are compared with a wrong one in maps of this length, and up to this many bytes.
	mostComparedKeys, longestComparedKey = 1000, 64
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
	inner = strings.TrimSpace(inner)
	if key, rest, isJSON := cutJSONKey(inner); isJSON {
		return step{text: key}, rest, hasBracket
	}
	if strings.IndexAny(inner, "\"`") != 0 {
		s.text, rest, ok = strings.Cut(inner, "]")
		return stripOtherQuotes(strings.TrimSpace(s.text)), rest, hasBracket && ok && s.text != ""
	}

	quoted, _ := strconv.QuotedPrefix(inner)
	text, err := strconv.Unquote(quoted)
	rest, ok = strings.CutPrefix(strings.TrimSpace(inner[len(quoted):]), "]")
	return step{text, true}, rest, hasBracket && ok && err == nil
}

func mustCutStep(path string) (s step, rest string) {
	s, rest, ok := cutStep(path)
	if !ok {
		giveUp(status.BadRequest, `the path is malformed at %.300q; write it as in Go: srv.carts["anna"].items[0]`, path)
	}
	return s, rest
}

// cutJSONKey splits off an object or an array and the bracket behind it. Such a key may have brackets of its own.
func cutJSONKey(path string) (key, rest string, ok bool) {
	var raw json.RawMessage
	if strings.IndexAny(path, "{[") != 0 || json.NewDecoder(strings.NewReader(path)).Decode(&raw) != nil {
		return "", "", false
	}
	rest, ok = strings.CutPrefix(strings.TrimSpace(path[len(raw):]), "]")
	return string(raw), rest, ok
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

// cutRoot returns the root with which a path begins, its whole name, and the rest. The end of a name is enough.
func cutRoot(roots []member, path string) (root member, found, rest string) {
	var matches []member
	var known []string
	best := 0
	for _, root := range roots {
		for rank, name := range root.names() {
			known = append(known, name)
			for i := range len(name) {
				after, ok := strings.CutPrefix(path, name[i:])
				if !ok || i > 0 && !strings.ContainsAny(name[i-1:i], "./") || strings.IndexAny(after+".", ".[") != 0 {
					continue
				}

				// The longest match wins, among those a whole name, and among those a stored one.
				score := 4*len(name[i:]) - 2*min(i, 1) - min(rank, 1)
				if score > best {
					best, matches, found, rest = score, nil, name, after
				}
				if score == best && !slices.Contains(matches, root) {
					matches = append(matches, root)
				}
			}
		}
	}

	if len(matches) == 0 {
		giveUp(status.NotFound, "the path %.300q begins with no root; the state has %s%s", path, joinNames(roots), suggestRoot(path, known))
	}
	if len(matches) > 1 {
		giveUp(status.BadRequest, "the path %.300q fits several roots: %s", path, joinNames(matches))
	}
	return matches[0], found, rest
}

// suggestRoot cannot know where the root ends within a path, and tries the longest beginning first.
func suggestRoot(path string, names []string) (suggestion string) {
	path, _, _ = strings.Cut(path[:min(len(path), longestName)], "[")
	for ; suggestion == "" && path != ""; path = path[:max(strings.LastIndexByte(path, '.'), 0)] {
		suggestion = status.SuggestNames(path, names)
	}
	return suggestion
}

func joinNames(members []member) string {
	var names []string
	for _, m := range members[:min(len(members), mostNames)] {
		names = append(names, m.newName(members))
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

	root, found, path := cutRoot(r.roots(), path)
	for p.value = root.value; path != ""; {
		s, rest := mustCutStep(path)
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
		return part{value: findMember(p.members, s, func() string { return path })}
	case v.isList():
		return part{value: v.findInList(s, path)}
	case v.kind() == catalogue.Struct:
		return part{value: v.findField(v.fields(), s, func() string { return path })}
	case v.kind() == catalogue.Map:
		return v.findEntry(s, path)
	}

	elements, _ := v.sequence()
	if elements.at == nil {
		giveUp(status.NotFound, "%s has no part %.300q: it is nil, or a single value (%s)", path, s.text, v.Type.Name)
	}
	i, err := strconv.ParseUint(s.text, 10, 64)
	if err != nil || i >= elements.length {
		giveUp(status.NotFound, "%s has no index %.300q: its length is %d", path, s.text, elements.length)
	}
	return part{value: elements.at(i)}
}

// findField is findMember for the fields of a struct. The source shows an operator the per-copy fields too.
func (v value) findField(fields []member, s step, path func() string) value {
	isOwn := slices.ContainsFunc(v.Node.Fields, func(n *catalogue.Node) bool { return n.Type == nil && n.Name == s.text })
	if isOwn && !slices.ContainsFunc(fields, func(m member) bool { return slices.Contains(m.names(), s.text) }) {
		giveUp(status.NotFound, "%s.%s is a field that each copy has for itself, so the state lacks it; `distgear check` explains why", path(), s.text)
	}
	return findMember(fields, s, path)
}

// findMember prefers the stored names, so that a path keeps its meaning through all renamings.
func findMember(members []member, s step, path func() string) value {
	i := slices.IndexFunc(members, func(m member) bool { return m.name == s.text })
	if i < 0 {
		i = slices.IndexFunc(members, func(m member) bool { return slices.Contains(m.names(), s.text) })
	}
	if i >= 0 {
		return members[i].value
	}

	var names []string
	for _, m := range members {
		names = append(names, m.newName(members))
	}
	giveUp(status.NotFound, "%s has no shared field %.300q; it has %s%s", path(), s.text, joinNames(members), status.SuggestNames(s.text, names))
	return value{}
}

func (v value) findEntry(s step, path string) part {
	m, ok := v.asMap()
	if !ok {
		giveUp(status.NotFound, "%s has no key %.300q: it is nil, or opaque", path, s.text)
	}
	if e, ok := m.lookUp(s); ok {
		return part{value: m.element(e)}
	}

	e, ok := m.findEntry(s, func() string { return path })
	switch {
	case !ok:
		giveUp(status.NotFound, "%s has no key %.300q%s", path, s.text, m.suggestKey(s.text))
	case s.isHandle():
		return part{members: m.pair(e)}
	}
	return part{value: m.element(e)}
}

func (m storedMap) suggestKey(text string) string {
	if m.keyType.Kind != catalogue.String && m.keyType.Kind != catalogue.Interface || m.Length > mostComparedKeys || len(text) > longestComparedKey {
		return ""
	}

	var names []string
	m.scan(0, func(e entry) bool {
		if name, _, ok := nameOf(m.key(e)); ok && len(name) <= longestComparedKey {
			names = append(names, name)
		}
		return true
	})
	return status.SuggestNames(text, names)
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
