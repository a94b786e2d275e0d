package stateview

// This file estimates the sizes of fields in one call, from samples of the large collections, and decides whether an exact
// count is worth its calls.

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	// fewestSamples is the number of entries among which a collection divides its work.
	fewestSamples = 16

	// sampleStride is a prime. Its multiples meet each index of a slice once, and are spread over all of them.
	sampleStride = 2654435761

	// mostCountingSteps bounds the exact count that a client gets without asking for it.
	mostCountingSteps = 10
)

// Sizes answers a request with the verb status.SampleSizes. inspect calls its argument between two commits, and the
// copies serve between two calls of it. It fails when the client has waited long enough.
func Sizes(q status.StateRequest, inspect func(func(*coordinator.Inspection)) error) (*status.StateSizes, error) {
	var estimate *status.StateSizes
	var workOfCount float64
	var fault *status.StateError
	if err := inspect(func(in *coordinator.Inspection) { estimate, workOfCount, fault = estimateSizes(in, q) }); err != nil {
		return nil, err
	}
	if fault != nil {
		return nil, fault
	}
	if workOfCount == 0 || workOfCount > mostCountingSteps*mostWork {
		return estimate, nil
	}

	// The estimate comes first, so that a large state costs one call, and a count that fails leaves an answer.
	return cmp.Or(countBriefly(q, inspect), estimate), nil
}

// countBriefly returns the exact sizes, or nil if the count fails or needs more than mostCountingSteps.
func countBriefly(q status.StateRequest, inspect func(func(*coordinator.Inspection)) error) *status.StateSizes {
	var c count
	for range mostCountingSteps {
		var a status.StateAnswer
		var hasEnded bool
		var fault *status.StateError
		err := inspect(func(in *coordinator.Inspection) {
			fault = read(in, func(r *reader) { a, hasEnded = c.step(r, q, "") })
		})
		if hasEnded {
			return a.Sizes
		}
		if err != nil || fault != nil {
			break
		}
	}
	return nil
}

// estimateSizes also estimates the work of an exact count. That is 0 if the result is exact already.
func estimateSizes(in *coordinator.Inspection, q status.StateRequest) (result *status.StateSizes, workOfCount float64, err *status.StateError) {
	err = read(in, func(r *reader) {
		// A small state is counted exactly. A sample would deal out the work before it knows which fields need it.
		r.catalogue.Work += mostWork * 2 / 3
		if a, hasEnded := new(count).step(r, q, ""); hasEnded {
			result = a.Sizes
			return
		}
		r.catalogue.Work -= r.spent()

		s := &sampler{reader: r, findings: []finding{{}}, places: map[place]int{}}
		start, path := r.find(q.Path)
		for _, p := range r.placesOfOtherRoots(start) {
			s.places[p] = 0
		}
		s.sample(start, s.begin(start, path), 0, mostWork*2/3, nil)
		s.sampleChains()
		workOfCount = float64(r.spent()) * s.addUpFindings()

		result = s.list(q)
		result.Counted, result.HasHidden = s.visited, s.hasHidden
	})
	return result, workOfCount, err
}

// A sampler notes what it finds, and weighs that at the end. Only then does it know how large each sample was, and which
// objects the entries of a sample share.
type sampler struct {
	*reader
	sizeTable

	findings []finding     // each behind its parent; the first stands for the caller
	places   map[place]int // indexes of findings
	chains   []link

	visited   uint64
	hasHidden bool
}

// A finding is a value, or an entry of a collection.
type finding struct {
	parent         int
	row            *sizeRow
	bytes, entries uint64

	// An entry stands for as many as the scale of its parent says. That is 0 unless the parent is a collection.
	isEntry bool
	scale   float64

	pointedTo *storedform.Type // of a struct to which a pointer has led
	isShared  bool             // several entries of one collection lead to it
}

// A link leads to a struct from another of its type.
type link struct {
	to     value
	label  sizeLabel
	parent int
}

func (s *sampler) note(f finding) int {
	s.findings = append(s.findings, f)
	return len(s.findings) - 1
}

// claim notes the first way to a place, and reports whether this is it.
func (s *sampler) claim(p place, f finding) (index int, isFirst bool) {
	first, isKnown := s.places[p]
	if !isKnown {
		if index = s.note(f); p.object != 0 {
			s.places[p] = index
		}
		return index, true
	}

	// What several entries share is there once for their collection, and must not grow with the scale.
	a, b := first, f.parent
	for a != b {
		a, b = min(a, b), s.findings[max(a, b)].parent
	}
	if a != first && s.findings[a].scale != 0 {
		s.findings[first].parent, s.findings[first].isShared = a, true
	}
	return first, false
}

// sample measures a part until the reader has spent some work. around has the structs in which the part lies.
func (s *sampler) sample(declared part, at sizeLabel, parent, until int, around []openStruct[sizeLabel]) {
	s.visited++
	if s.catalogue.Work++; declared.value.isHidden() {
		s.hasHidden, at.IsHidden = true, at.IsHidden || at.isField()
		return
	}

	p := declared.resolved()
	v, inPlace := p.value, declared.value.bytesInPlace()
	s.note(finding{parent: parent, row: at.sizeRow, bytes: inPlace})

	own := finding{parent: parent, row: at.sizeRow, bytes: bytesOf(declared.value, v) - inPlace, entries: at.entriesOf(v)}
	if v.kind() == catalogue.Struct && v.object.ID != 0 && v.memory != declared.value.memory {
		own.pointedTo = v.Type
		if i := slices.IndexFunc(around, func(o openStruct[sizeLabel]) bool { return o.typ == v.Type }); i >= 0 {
			s.chains = append(s.chains, link{v, around[i].label, parent})
			return
		}
	}
	index, isFirst := s.claim(placeOf(v), own)
	if !isFirst {
		return
	}

	if object, size := v.buffer(); object != 0 {
		s.claim(place{object: object}, finding{parent: index, row: at.sizeRow, bytes: size})
	}
	if !p.isContainer() || v.hasOnlyNumbers() {
		return
	}

	around = append(slices.Clip(around), openStruct[sizeLabel]{v.Type, at})
	length, isCollection := v.collectionLength()
	switch {
	case len(around) > mostWalkedLevels || s.isExhausted():
		at.IsPartial = true
	case isCollection:
		s.sampleEntries(p, length, at, index, until, around)
	default:
		s.sampleFields(p, at, index, until, around)
	}
}

// sampleFields divides the work among the fields that may need some. Each leaves what it has not used to the next ones.
func (s *sampler) sampleFields(p part, at sizeLabel, index, until int, around []openStruct[sizeLabel]) {
	needsWork := func(v value) bool { return !v.kind().IsNumber() && v.kind() != catalogue.String }
	left := len(slices.DeleteFunc(slices.Clone(p.shownMembers()), func(m member) bool { return !needsWork(m.value) }))

	p.eachChild(0, func(c child) bool {
		s.sample(c.part, s.rowOf(at, c), index, s.shareOf(until, left), around)
		if needsWork(c.value) {
			left--
		}
		return true
	})
}

// shareOf returns until when the next of some parts may work.
func (s *sampler) shareOf(until, parts int) int { return s.spent() + (until-s.spent())/max(parts, 1) }

func (s *sampler) sampleEntries(p part, length uint64, at sizeLabel, index, until int, around []openStruct[sizeLabel]) {
	s.findings[index].scale = 1
	taken := uint64(0)
	take := func(c child) bool {
		if taken > 0 && s.spent() >= until {
			return false
		}

		entry := s.note(finding{parent: index, row: at.sizeRow, bytes: c.key.bytesInPlace(), isEntry: true})
		s.sample(c.part, s.rowOf(at, c), entry, s.shareOf(until, int(min(length-taken, fewestSamples))), around)
		taken++
		return true
	}

	// The order of a map is random already. A list can only be read from its front.
	if elements, ok := p.value.sequence(); ok {
		for taken < length {
			high, low := bits.Mul64(taken, sampleStride)
			if !take(elements.childAt(bits.Rem64(high, low, length))) {
				break
			}
		}
	} else {
		p.eachChild(0, take)
	}

	if taken == 0 {
		at.IsPartial = at.IsPartial || length > 0
	} else if taken < length {
		s.findings[index].scale, at.IsSampled = float64(length)/float64(taken), true
	}
}

// sampleChains follows the links with the work that is left. Nothing tells the length of a chain, so it cannot be sampled.
func (s *sampler) sampleChains() {
	for ; len(s.chains) > 0; s.chains = s.chains[1:] {
		l := s.chains[0]
		if _, isCounted := s.places[placeOf(l.to)]; isCounted {
			continue
		}

		// The links within a sample mostly lead to the other entries, for which the sample stands already.
		if s.isExhausted() || s.isInSample(l.parent) {
			l.label.IsPartial = true
			continue
		}
		s.sample(part{value: l.to}, l.label, 0, s.shareOf(mostWork, min(len(s.chains), fewestSamples)), nil)
	}
}

func (s *sampler) isInSample(index int) bool {
	for index != 0 && s.findings[index].scale <= 1 {
		index = s.findings[index].parent
	}
	return index != 0
}

// addUpFindings fills the table. A sample shows whether two ways lead to one object only if it happens to have both, so it
// marks the estimates for a type that several fields point to, or of which it has met a shared value. It returns
// for how many findings one stands on average.
func (s *sampler) addUpFindings() (meanWeight float64) {
	firstRows, isDoubtful := map[*storedform.Type]*sizeRow{}, map[*storedform.Type]bool{}
	for _, f := range s.findings {
		if f.pointedTo != nil && firstRows[f.pointedTo] == nil {
			firstRows[f.pointedTo] = f.row
		}
		if f.pointedTo != nil && (f.isShared || firstRows[f.pointedTo] != f.row) {
			isDoubtful[f.pointedTo] = true
		}
	}

	weights := append(make([]float64, 0, len(s.findings)), 1)
	for _, f := range s.findings[1:] {
		weight := weights[f.parent]
		if f.isEntry {
			weight *= s.findings[f.parent].scale
		}
		weights, meanWeight = append(weights, weight), meanWeight+weight/float64(len(s.findings))

		f.row.bytes += weight * float64(f.bytes)
		f.row.entries += weight * float64(f.entries)
		if weight > 1 {
			f.row.IsSampled, f.row.MayOverlap = true, f.row.MayOverlap || isDoubtful[f.pointedTo]
		}
	}
	return meanWeight
}
