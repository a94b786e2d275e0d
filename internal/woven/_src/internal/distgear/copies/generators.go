package copies

// This file reports a generator of random numbers that repeats the sequence of another copy.
//
// The first copy notes a digest of each seed of its start-up in the state. A later copy with the same seed watches the memory
// of its generator, so drawing a number costs nothing. To seed it anew would be wrong for a program that relies on the sequence.
//
// A seed after the join is compared at once, since it is made to be used. Only each function's first counts.

import (
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// mostGenerators bounds the notes, and the memory that is kept alive.
const mostGenerators = 32

// A generator is one that the start-up has seeded.
type generator struct {
	position []byte // the part of its memory that each draw changes
	atJoin   string // what that was
	digest   string // of the seed
	callers  [8]uintptr
}

func (g *generator) seededAt() uintptr { return image.FirstInProgram(g.callers[:]) }

// generators has all until the join, and then the ones that would repeat a sequence.
var generators []generator

// lateSeeds has the first seeds after the join. The first lateSeedsCompared of them have been compared.
var (
	lateSeeds         []generator
	lateSeedsCompared int
)

// NoteSeed accompanies the seeding of a generator, whose first bytes change at each draw. The caller does not hold the lock.
func NoteSeed(start unsafe.Pointer, size uintptr, seed string) {
	member.Lock()
	defer member.Unlock()

	generators = lite.Filter(generators, func(g generator) bool { return unsafe.Pointer(&g.position[0]) != start })
	list := &lateSeeds
	if runtime.DGAwaitsJoin.Load() {
		list = &generators
	}
	if len(*list) < mostGenerators {
		// The digest is too short to give a secret seed away.
		g := generator{position: unsafe.Slice((*byte)(start), size), digest: hexadecimal(digestOfText(seed) % 65521)}
		runtime.Callers(2, g.callers[:])
		*list = append(*list, g)
	}
}

// compareSeeds is a part of the join. Copies join one after the other, so each note is that of an earlier one.
func compareSeeds() {
	var repeating []generator
	var notes []string
	counts := map[string]int{}
	for _, g := range generators {
		if g.seededAt() == 0 {
			continue
		}
		function := image.FrameAt(g.seededAt()).Function
		counts[function]++
		name := function + " " + lite.Decimal(counts[function])

		if digest, number := names.Noted(catalogue.OfGenerator, name); number == 0 {
			notes = append(notes, catalogue.OfGenerator.Note(name, g.digest).Entry())
		} else if digest == g.digest {
			g.atJoin = string(g.position)
			repeating = append(repeating, g)
		}
	}

	generators = repeating
	publish(notes...)
}

// ownLateNotes has the names of the notes that this copy has compared.
var ownLateNotes = map[string]bool{}

func compareLateSeeds() {
	for ; lateSeedsCompared < len(lateSeeds) && !answers.hasRetired; lateSeedsCompared++ {
		g := &lateSeeds[lateSeedsCompared]
		isShared := objectAt(unsafe.Pointer(&g.position[0])) != nil
		g.position = nil

		name := image.FrameAt(g.seededAt()).Function + " late"
		if g.seededAt() == 0 || isShared || ownLateNotes[name] {
			continue
		}
		ownLateNotes[name] = true

		if digest, number := names.Noted(catalogue.OfGenerator, name); number == 0 {
			sendEntries(catalogue.OfGenerator.Note(name, g.digest).Entry())
		} else if digest == g.digest {
			g.warnOfRepeat()
		}
	}
}

func (g *generator) warnOfRepeat() {
	warnOnce("this copy draws from the generator that " + image.Describe(g.seededAt()) + " has seeded, and another copy had the same seed. " +
		"It repeats that copy's numbers, so IDs that are made of them collide; use the top-level functions of math/rand/v2, or crypto/rand")
}

func watchGenerators() {
	compareLateSeeds()
	for i := range generators {
		g := &generators[i]
		if g.atJoin == "" || g.atJoin == string(g.position) || objectAt(unsafe.Pointer(&g.position[0])) != nil {
			continue
		}

		g.atJoin = ""
		g.warnOfRepeat()
	}
}
