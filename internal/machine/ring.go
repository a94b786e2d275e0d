package machine

// Ring is an unbounded FIFO queue. Its slice grows and shrinks with the length, so an empty ring is
// small, but only up to maxRingSize. Further elements wait in pages, so that no Push or Pop copies a
// long queue. The zero value is empty. A Ring is not safe for concurrent use.
type Ring[E any] struct {
	buf   []E // its length is a power of two, or 0
	head  int
	n     int
	pages *ringPages[E] // the elements after those of buf; nil unless n is above len(buf)
}

// ringPages holds elements in slices of maxRingSize.
type ringPages[E any] struct {
	all  [][]E
	skip int // the position of the first element in the first page
}

func (p *ringPages[E]) at(i int) *E { return &p.all[(p.skip+i)/maxRingSize][(p.skip+i)%maxRingSize] }

// The sizes between which the slice of a ring shrinks and grows.
const (
	minRingSize = 8
	maxRingSize = 1 << 12
)

// At returns the i-th oldest element, which must exist.
func (r *Ring[E]) At(i int) *E {
	if i >= len(r.buf) {
		return r.pages.at(i - len(r.buf))
	}
	return &r.buf[(r.head+i)&(len(r.buf)-1)]
}

// Len returns the number of elements.
func (r *Ring[E]) Len() int { return r.n }

// Push appends an element.
func (r *Ring[E]) Push(e E) {
	if r.n >= len(r.buf) {
		r.grow()
	}
	r.n++
	*r.At(r.n - 1) = e
}

// grow makes room for one more element.
func (r *Ring[E]) grow() {
	if r.n < maxRingSize {
		r.resize(max(1, 2*r.n))
		return
	}

	if r.pages == nil {
		r.pages = &ringPages[E]{}
	}
	if p := r.pages; p.skip+r.n-len(r.buf) == len(p.all)*maxRingSize {
		p.all = append(p.all, make([]E, maxRingSize))
	}
}

// Pop removes and returns the oldest element, which must exist.
func (r *Ring[E]) Pop() E {
	var none E
	p := r.At(0)
	e := *p
	if *p = none; r.pages != nil {
		*p = r.popPage() // the place that was first is now the last one of buf
	}
	r.head = (r.head + 1) & (len(r.buf) - 1)
	r.n--

	if len(r.buf) > minRingSize && r.n <= len(r.buf)/4 {
		r.resize(len(r.buf) / 2)
	}
	return e
}

// popPage removes and returns the first element of the pages. It leaves n to the caller.
func (r *Ring[E]) popPage() E {
	var none E
	p := r.pages
	e := *p.at(0)
	*p.at(0) = none

	switch p.skip++; {
	case r.n-1 == len(r.buf):
		r.pages = nil
	case p.skip == maxRingSize:
		p.all[0] = nil
		p.all, p.skip = p.all[1:], 0
	}
	return e
}

// Filter removes the elements for which keep returns false, and preserves the order.
func (r *Ring[E]) Filter(keep func(*E) bool) {
	var none E
	n := 0
	for i := range r.n {
		if e := r.At(i); keep(e) {
			*r.At(n) = *e
			n++
		}
	}

	for i := n; i < r.n; i++ {
		*r.At(i) = none
	}
	if r.n = n; n <= len(r.buf) {
		r.pages = nil
	}
}

func (r *Ring[E]) resize(size int) {
	buf := make([]E, size)
	for i := range r.n {
		buf[i] = *r.At(i)
	}
	r.buf, r.head = buf, 0
}
