package members

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"
)

// Work goes to any member that handles its name, so two unrelated handlers must not share one. Yet two releases of one
// handler share it in every deploy, and nothing in a program says which case it is. So a member announces the traits
// of each handler among its kinds, and the hub compares them with those of the other members. If no member has the name,
// the hub compares them with those of its last holder, for as long as work of that holder is stored.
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
	Result  string // the kind of value that the handler returns
}

// traitSize is the length of one encoded trait, which is a hash in hexadecimal digits.
const traitSize = 4

// unknownTrait is the encoding of an empty trait.
const unknownTrait = "----"

// Kind returns the kind that announces the traits of the handler with a name.
func (t Traits) Kind(name string) string {
	kind := []byte(traitsPrefix + name + " ")
	for _, trait := range [...]string{t.Program, t.Package, t.Type, t.Shape, t.Result} {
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
	name, _, _ := cutTraits(kind)
	return strings.Contains(reason, fmt.Sprintf("%s %q", StrangerText, name))
}

// WithTraits returns the kinds and the traits together, sorted, and reports whether the hub takes so many. To make
// them fit, it leaves out the handlers of which no trait is known.
func WithTraits(kinds, traits []string) (all []string, fits bool) {
	if all = slices.Concat(kinds, traits); kindsFault(all) != "" {
		all = slices.DeleteFunc(all, func(kind string) bool {
			_, encoded, ok := cutTraits(kind)
			return ok && decodeTraits(encoded) == Traits{}
		})
	}
	slices.Sort(all)
	return all, kindsFault(all) == ""
}

// cutTraits returns the name of the handler and the encoded traits that a kind has, and reports whether it has any.
func cutTraits(kind string) (name, encoded string, ok bool) {
	name, encoded, _ = strings.Cut(strings.TrimPrefix(kind, traitsPrefix), " ")
	return name, encoded, IsTraits(kind)
}

// decodeTraits returns hashed traits. Those that the text lacks are not known.
func decodeTraits(encoded string) Traits {
	trait := func(i int) string {
		if len(encoded) < (i+1)*traitSize {
			return ""
		}
		return strings.Trim(encoded[i*traitSize:][:traitSize], "-")
	}
	return Traits{Program: trait(0), Package: trait(1), Type: trait(2), Shape: trait(3), Result: trait(4)}
}

// parseTraits returns the hashed traits among kinds, by the name of the handler.
func parseTraits(kinds []string) map[string]Traits {
	all := map[string]Traits{}
	for _, kind := range kinds {
		if name, encoded, ok := cutTraits(kind); ok {
			all[name] = decodeTraits(encoded)
		}
	}
	return all
}

// holders has the member that was the last to give up each name.
type holders map[string]holder

type holder struct {
	Life   uint64 `json:"life"`
	Traits string `json:"traits"` // encoded
}

// holdersPerSweep is by how many names the holders grow before those without work are forgotten. Only a program that
// makes up names reaches it.
const holdersPerSweep = 10_000

// noteChange records the names that a member gives up with a change. It returns the map, which it makes if it is nil.
// hasWork is Config.HasWork.
func (all holders) noteChange(before, after *Member, hasWork func([]string) bool) holders {
	if before.State != Alive && before.State != Suspect {
		return all
	}

	sweeps := len(all) / holdersPerSweep
	for _, kind := range before.Kinds {
		name, encoded, ok := cutTraits(kind)
		if !ok {
			continue
		}
		if _, stays := slices.BinarySearch(after.Kinds, kind); stays && after.State.Live() {
			continue
		}

		if all == nil {
			all = holders{}
		}
		all[name] = holder{before.Life, encoded}
	}

	if len(all)/holdersPerSweep > sweeps {
		byLife := map[uint64][]string{}
		for name, h := range all {
			byLife[h.Life] = append(byLife[h.Life], name)
		}
		all.forgetIdle(slices.Collect(maps.Values(byLife)), hasWork)
	}
	return all
}

// forgetIdle forgets the names of each life that has no work. It bisects, because each call of hasWork reads all tasks.
// The result does not depend on the order of the lives.
func (all holders) forgetIdle(lives [][]string, hasWork func([]string) bool) {
	switch names := slices.Concat(lives...); {
	case hasWork == nil || !hasWork(names):
		for _, name := range names {
			delete(all, name)
		}
	case len(lives) > 1:
		all.forgetIdle(lives[:len(lives)/2], hasWork)
		all.forgetIdle(lives[len(lives)/2:], hasWork)
	}
}

// handlersOf returns the hashed traits of the handlers whose last holder is a life, by name.
func (all holders) handlersOf(life uint64) map[string]Traits {
	handlers := map[string]Traits{}
	for name, h := range all {
		if h.Life == life {
			handlers[name] = decodeTraits(h.Traits)
		}
	}
	return handlers
}

// A vote is what one trait says about two handlers.
type vote int

const (
	abstains vote = iota
	agrees
	differs
	bothAlone // of the company: it agrees, but only because neither member has another handler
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
	case common > 1:
		return agrees
	case len(ours) == 1 && len(theirs) == 1:
		return bothAlone
	case len(ours) == 1 || len(theirs) == 1: // the program may be about to add its other handlers
		return abstains
	}
	return differs
}

// areUnrelated reports whether two handlers differ in origin and company, or else in at least two respects and in more
// than they agree in.
func areUnrelated(a, b Traits, company vote) bool {
	origin := compareTrait(a.Program, b.Program)
	switch packages := compareTrait(a.Package, b.Package); {
	case packages == agrees:
		origin = agrees
	case packages == differs && origin == agrees && company != agrees: // one binary may have the code of two teams
		origin = abstains
	}
	if origin == differs && company == differs { // many programs have a Request with an ID, so equal types prove nothing
		return true
	}
	if company == bothAlone {
		company = agrees
	}

	result := compareTrait(a.Result, b.Result)
	if result == agrees { // there are few kinds of value
		result = abstains
	}

	shape := compareTrait(a.Shape, b.Shape)
	if shape == agrees && a.Type == "" && b.Type == "" { // that both take a string says nothing
		shape = abstains
	}

	var votes [differs + 1]int
	for _, v := range [...]vote{origin, compareTrait(a.Type, b.Type), shape, result, company} {
		votes[v]++
	}
	return votes[differs] >= 2 && votes[differs] > votes[agrees]
}

// inheritedKinds is the record.kindsAt of a member whose kinds an earlier hub has accepted.
const inheritedKinds time.Duration = 0

// joinFault is strangerFault for a request to join. old is the record of its life, or nil.
func (m *Machine) joinFault(q *Request, old *record) string {
	switch {
	case q.Resume && (old == nil || old.adopted): // an earlier hub has compared the member with its own members
		return m.strangerFault(q.Name, q.Kinds, nil, inheritedKinds+1)
	case old == nil:
		return m.strangerFault(q.Name, q.Kinds, nil, 0)
	case old.member.State.Live() && q.Rev <= old.rev:
		return ""
	}

	fault := m.strangerFault(q.Name, q.Kinds, old.member.Kinds, 0)
	if fault == "" && old.member.State.Over() { // it keeps its handlers, unless another member has taken a name meanwhile
		fault = m.strangerFault(q.Name, q.Kinds, nil, old.endedAt)
	}
	return fault
}

// strangerFault says why the member with a name must not announce kinds, or returns "". had are the sorted kinds that
// it has announced before, which are not judged again. Nor are the members whose kinds are older than since.
func (m *Machine) strangerFault(name string, kinds, had []string, since time.Duration) string {
	added := parseTraits(slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool {
		_, found := slices.BinarySearch(had, kind)
		return found
	}))
	if len(added) == 0 {
		return ""
	}

	var faults []string
	ours, vacant := parseTraits(kinds), maps.Clone(added)
	for _, r := range m.lives {
		other := &r.member
		if !other.State.Live() {
			continue
		}
		if slices.Equal(other.Kinds, kinds) {
			clear(vacant)
			continue
		}

		theirs := parseTraits(other.Kinds)
		company := compareCompany(ours, theirs)

		// A member with the same name is an earlier process, which leaves only its stored work.
		isJudged := func() bool {
			return r.kindsAt >= since && (other.Name != name || m.cfg.HasWork != nil && m.cfg.HasWork(slices.Collect(maps.Keys(theirs))))
		}
		for handler, traits := range added {
			rival, ok := theirs[handler]
			if !ok {
				continue
			}
			if delete(vacant, handler); areUnrelated(traits, rival, company) && isJudged() {
				faults = append(faults, fmt.Sprintf("node %s has %s %q, and each would get the other's work: rename one of them; "+
					"if both are meant to do the same work, add SharesName: true to either", other.Name, StrangerText, handler))
			}
		}
	}

	if len(faults) > 0 {
		return slices.Min(faults) // the maps have no order
	}
	return m.formerHolderFault(ours, vacant)
}

// formerHolderFault is strangerFault for the vacant names among ours, which no live member has.
func (m *Machine) formerHolderFault(ours, vacant map[string]Traits) string {
	if m.cfg.HasWork == nil {
		return ""
	}

	handlers, idle := map[uint64]map[string]Traits{}, map[uint64]bool{} // by life
	for _, name := range slices.Sorted(maps.Keys(vacant)) {
		h, ok := m.holders[name]
		if !ok || idle[h.Life] {
			continue
		}
		if handlers[h.Life] == nil {
			handlers[h.Life] = m.holders.handlersOf(h.Life)
		}

		theirs := handlers[h.Life]
		if !areUnrelated(vacant[name], theirs[name], compareCompany(ours, theirs)) {
			continue
		}

		// An open run of the holder may call any of its actions later.
		if m.cfg.HasWork(slices.Collect(maps.Keys(theirs))) {
			return fmt.Sprintf("the hub has work of a program that had %s %q, and this one would get it: rename the handler, "+
				"use another Dir or Cluster, or delete that program's open and failed work; if it is meant to do that work, add SharesName: true to it", StrangerText, name)
		}
		idle[h.Life] = true
	}
	return ""
}
