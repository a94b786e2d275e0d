package machine

// Ring is an unbounded FIFO queue in one slice. The slice grows and shrinks with the length, so Push
// and Pop take amortized constant time and an empty ring is small. The zero value is empty. A Ring
// is not safe for concurrent use.
type Ring[E any] struct {
	buf  []E // its length is a power of two, or 0
	head int
	n    int
}

// minRingSize is the size below which a ring does not shrink.
const minRingSize = 8

// At returns the i-th oldest element, which must exist.
func (r *Ring[E]) At(i int) *E { return &r.buf[(r.head+i)&(len(r.buf)-1)] }

// Len returns the number of elements.
func (r *Ring[E]) Len() int { return r.n }

// Push appends an element.
func (r *Ring[E]) Push(e E) {
	if r.n == len(r.buf) {
		r.resize(max(1, 2*r.n))
	}
	r.n++
	*r.At(r.n - 1) = e
}

// Pop removes and returns the oldest element, which must exist.
func (r *Ring[E]) Pop() E {
	var none E
	p := r.At(0)
	e := *p
	*p = none
	r.head = (r.head + 1) & (len(r.buf) - 1)
	r.n--

	if len(r.buf) > minRingSize && r.n <= len(r.buf)/4 {
		r.resize(len(r.buf) / 2)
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
	r.n = n
}

func (r *Ring[E]) resize(size int) {
	buf := make([]E, size)
	for i := range r.n {
		buf[i] = *r.At(i)
	}
	r.buf, r.head = buf, 0
}
