package protocol

// This file has what a launcher and its copy say about looks at the copy's private memory.

// EnvLooks is the number of an inherited stream socket. The launcher writes one of the Look constants, and the copy
// answers each with a Sighting, after the length of that in four bytes, least significant first.
const EnvLooks = "DISTGEAR_WOVEN_LOOKS"

// The requests on the socket of EnvLooks.
const (
	LookFirst  = iota + 1 // note the private memory as it is now
	LookAgain             // report what differs from that
	LookNoMore            // release the notes
)

// A Sighting answers a look.
type Sighting struct {
	HasNotes bool // false before the copy has joined, and after LookNoMore

	Objects, Bytes uint64 // what the notes cover
	LongestPause   uint64 // nanoseconds for which this look has stopped the program at a time

	Changes [][]PlaceStep // each is a path that ends at what has changed
}

// A PlaceStep is a variable or a field.
type PlaceStep struct {
	Kind byte

	// Scope is the package of a variable, the package and type of a field, or the function of a captured or local
	// variable, as the linker names it.
	Scope string
	Name  string
}

// The kinds of PlaceStep.
const (
	PlaceVariable = iota + 1
	PlaceField
	PlaceCaptured
	PlaceLocal
	PlaceOwnField // of a shared struct
)

// Sighting writes a sighting.
func (w *Writer) Sighting(s *Sighting) {
	w.Bool(s.HasNotes)
	w.Uint(s.Objects)
	w.Uint(s.Bytes)
	w.Uint(s.LongestPause)
	for _, path := range s.Changes {
		for _, step := range path {
			w.Byte(step.Kind)
			w.Text(step.Scope)
			w.Text(step.Name)
		}
		w.Byte(0)
	}
}

// Sighting reads a sighting, which takes all remaining bytes.
func (r *Reader) Sighting() Sighting {
	s := Sighting{HasNotes: r.Bool(), Objects: r.Uint(), Bytes: r.Uint(), LongestPause: r.Uint()}
	var path []PlaceStep
	for len(r.Rest) > 0 {
		if kind := r.Byte(); kind != 0 {
			path = append(path, PlaceStep{kind, r.Text(), r.Text()})
		} else {
			s.Changes, path = append(s.Changes, path), nil
		}
	}
	return s
}
