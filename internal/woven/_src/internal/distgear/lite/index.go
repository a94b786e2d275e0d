package lite

// An Index numbers addresses. It is several times as fast as a map, and Reset takes no time however large it has been.
// The zero value is empty.
type Index struct {
	slots      []indexSlot // a power of two, of which less than half are in use
	used       int
	generation uint32 // a slot is in use if it has one more
}

type indexSlot struct {
	address    uintptr
	number     int32
	generation uint32
}

// Add returns the number of an address, which gets the given one if it has none.
func (x *Index) Add(address uintptr, number int) int {
	if 2*x.used >= len(x.slots) {
		x.grow()
	}

	const scatter = 0x9e3779b97f4a7c15
	for i := uint64(address) * scatter >> 32; ; i++ {
		slot := &x.slots[i&uint64(len(x.slots)-1)]
		if slot.generation != x.generation+1 {
			*slot = indexSlot{address, int32(number), x.generation + 1}
			x.used++
		}
		if slot.address == address {
			return int(slot.number)
		}
	}
}

func (x *Index) grow() {
	former := x.slots
	x.slots, x.used = make([]indexSlot, max(2*len(former), 64)), 0
	for _, slot := range former {
		if slot.generation == x.generation+1 {
			x.Add(slot.address, int(slot.number))
		}
	}
}

// Reset empties the index. It keeps its memory, unless that is much and was hardly used.
func (x *Index) Reset() {
	const manySlots = KeptBuffer / 16
	x.generation++
	if len(x.slots) > manySlots && x.used < len(x.slots)/64 || x.generation == 1<<31 {
		*x = Index{}
	}
	x.used = 0
}
