package protocol

// Usage says how much of a program's memory is where. It is the Body of a Report.
type Usage struct {
	Objects, Bytes uint64 // shared, and so in every process

	PagedMaps         uint64
	Resident, Evicted uint64 // entries of paged maps: in home's memory, and only in the store
	Faults            uint64 // entries and objects that have come from the store so far

	Collections    uint64 // rounds so far
	LastCollection uint64 // nanoseconds
	LastFreed      uint64 // objects
}

func (u *Usage) fields() []*uint64 {
	return []*uint64{&u.Objects, &u.Bytes, &u.PagedMaps, &u.Resident, &u.Evicted, &u.Faults, &u.Collections, &u.LastCollection, &u.LastFreed}
}

// Append appends the encoding of u to b.
func (u *Usage) Append(b []byte) []byte {
	w := Writer(b)
	for _, field := range u.fields() {
		w.Uint(*field)
	}
	return w
}

// Parse sets u from its encoding, and reports whether that was complete.
func (u *Usage) Parse(b []byte) bool {
	r := Reader{Rest: b}
	for _, field := range u.fields() {
		*field = r.Uint()
	}
	return !r.Failed
}
