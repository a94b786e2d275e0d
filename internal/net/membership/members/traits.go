package members

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
)

// Work goes to any member that handles its name, so two unrelated handlers must not share one. Yet two releases of one
// handler share it in every deploy, and nothing in a program says which case it is. So a member announces the traits
// of each handler among its kinds, and the hub compares them with those of the other members.
//
// No single trait can decide: a release may rename the binary, the package or the type, or may add a field. But it
// keeps most traits, and unrelated handlers agree in few. See docs/adr/ids.md.

// traitsPrefix begins the kind that has the traits of a handler. The name, a space and the traits follow.
const traitsPrefix = "_is:"

// StrangerText is part of the reason for which a member is refused an unrelated handler.
const StrangerText = "an unrelated handler named"

// Traits describe a handler. Each is empty if it is not known.
type Traits struct {
	Program string // the import path of the main package
	Package string // that of the handler's function
	Type    string // the name of the input's type, without its package; empty for a predeclared or unnamed type
	Shape   string // the names of the input's fields, or else its kind of value
}

// traitSize is the length of one encoded trait, which is a hash in hexadecimal digits.
const traitSize = 4

// unknownTrait is the encoding of an empty trait.
const unknownTrait = "----"

// Kind returns the kind that announces the traits of the handler with a name.
func (t Traits) Kind(name string) string {
	kind := []byte(traitsPrefix + name + " ")
	for _, trait := range [...]string{t.Program, t.Package, t.Type, t.Shape} {
		if trait == "" {
			kind = append(kind, unknownTrait...)
			continue
		}
		h := fnv.New32a()
		_, _ = h.Write([]byte(trait)) // never fails
		kind = fmt.Appendf(kind, "%04x", uint16(h.Sum32()>>16^h.Sum32()))
	}
	return string(kind)
}

// IsTraits reports whether a kind is a result of Traits.Kind.
func IsTraits(kind string) bool { return strings.HasPrefix(kind, traitsPrefix) }

// IsRefusalOf reports whether the reason of a refusal names the handler whose traits a kind has.
func IsRefusalOf(reason, kind string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(kind, traitsPrefix), " ")
	return strings.Contains(reason, fmt.Sprintf("%s %q", StrangerText, name))
}

// WithTraits returns the kinds and the traits together, sorted. It leaves out the traits if the hub would not take
// so many.
func WithTraits(kinds, traits []string) []string {
	all := slices.Concat(kinds, traits)
	if kindsFault(all) != "" {
		all = kinds
	}
	slices.Sort(all)
	return all
}

// parseTraits returns the hashed traits among kinds, by the name of the handler.
func parseTraits(kinds []string) map[string]Traits {
	all := map[string]Traits{}
	for _, kind := range kinds {
		name, text, _ := strings.Cut(strings.TrimPrefix(kind, traitsPrefix), " ")
		if IsTraits(kind) && len(text) >= 4*traitSize { // a later release may add traits
			trait := func(i int) string { return strings.Trim(text[i*traitSize:][:traitSize], "-") }
			all[name] = Traits{Program: trait(0), Package: trait(1), Type: trait(2), Shape: trait(3)}
		}
	}
	return all
}

// A vote is what one trait says about two handlers.
type vote int

const (
	abstains vote = iota
	agrees
	differs
)

func compareTrait(a, b string) vote {
	switch {
	case a == "" || b == "":
		return abstains
	case a == b:
		return agrees
	}
	return differs
}

// compareCompany compares the other handlers of two members that have one name in common.
func compareCompany(ours, theirs map[string]Traits) vote {
	common := 0
	for name := range ours {
		if _, ok := theirs[name]; ok {
			common++
		}
	}

	switch {
	case common > 1, len(ours) == 1 && len(theirs) == 1:
		return agrees
	case len(ours) == 1 || len(theirs) == 1: // the program may be about to add its other handlers
		return abstains
	}
	return differs
}

// areUnrelated reports whether two handlers differ in at least two respects, and in more than they agree in.
func areUnrelated(a, b Traits, company vote) bool {
	origin := compareTrait(a.Program, b.Program)
	if compareTrait(a.Package, b.Package) == agrees {
		origin = agrees
	}

	shape := compareTrait(a.Shape, b.Shape)
	if shape == agrees && a.Type == "" && b.Type == "" { // that both take a string says nothing
		shape = abstains
	}

	var votes [differs + 1]int
	for _, v := range [...]vote{origin, compareTrait(a.Type, b.Type), shape, company} {
		votes[v]++
	}
	return votes[differs] >= 2 && votes[differs] > votes[agrees]
}

// strangerFault says why the member with a name must not announce kinds, or returns "". had are the sorted kinds that
// it has announced before, which are not judged again.
func (m *Machine) strangerFault(name string, kinds, had []string) string {
	added := parseTraits(slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool {
		_, found := slices.BinarySearch(had, kind)
		return found
	}))
	if len(added) == 0 {
		return ""
	}

	var faults []string
	ours := parseTraits(kinds)
	for _, r := range m.lives {
		other := &r.member
		if !other.State.Live() || other.Name == name || slices.Equal(other.Kinds, kinds) { // the same name is an earlier process
			continue
		}

		theirs := parseTraits(other.Kinds)
		company := compareCompany(ours, theirs)
		for handler, traits := range added {
			if rival, ok := theirs[handler]; ok && areUnrelated(traits, rival, company) {
				faults = append(faults, fmt.Sprintf("node %s has %s %q, and each would get the other's work: rename one of them; "+
					"if both are meant to do the same work, add SharesName: true to either", other.Name, StrangerText, handler))
			}
		}
	}

	if len(faults) == 0 {
		return ""
	}
	return slices.Min(faults) // the maps have no order
}
