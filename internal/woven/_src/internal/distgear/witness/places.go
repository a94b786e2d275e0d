package witness

import (
	"internal/distgear/copies"
	"internal/distgear/image"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/distgear/spine"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// mostPlaces is the number of places from which new ones forget their path. The paths through types that point to each
// other can be as many as the objects.
const mostPlaces = 1 << 16

// A place is a variable or field, with the way to it. Memory with a nil place is only passed through: it belongs to the
// standard library or to a framework, and matters because it leads to the program's handlers.
type place struct {
	parent *place
	step   protocol.PlaceStep
}

// places has each place once.
type places map[place]*place

// below returns the place that follows parent, which may be nil.
func (all places) below(parent *place, step protocol.PlaceStep) *place {
	// The nodes of a list or a tree share their places.
	for p := parent; p != nil; p = p.parent {
		if p.step == step {
			return p
		}
	}
	if len(all) >= mostPlaces {
		parent = nil
	}

	key := place{parent, step}
	if all[key] == nil {
		all[key] = &key
	}
	return all[key]
}

func (p *place) path() []protocol.PlaceStep {
	if p == nil {
		return nil
	}
	return append(p.parent.path(), p.step)
}

// holdsState reports whether the variables and structs of a package may be state.
func holdsState(pkg string) bool {
	origin := copies.OriginOf(pkg)
	return origin == spine.Program || origin == spine.Dependency && !resources.IsFramework(pkg) && !resources.IsInstrument(pkg)
}

func isOfDistGear(name string) bool { return stringslite.HasPrefix(name, "internal/distgear/") }

// textsByAddress returns the texts of one kind of reference.
func textsByAddress(kind uintptr) map[unsafe.Pointer]string {
	texts := map[unsafe.Pointer]string{}
	for _, p := range image.Packages() {
		references := p.References()
		for i := 0; i < len(references) && references[i].Kind != runtime.DGReferenceFrom; i++ {
			if r := references[i]; r.Kind == kind && !runtime.DGDropped(r.Address) {
				texts[r.Address] = references[i+1].Text()
			}
		}
	}
	return texts
}
