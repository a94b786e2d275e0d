package taskqueue

// heap is a priority queue: its first element is the one that comes before all others. The order of
// the elements must be total, so that the first element does not depend on the order in which they
// were pushed. push, pop, remove and fix take logarithmic time. The zero value is empty, and a
// sorted slice is a heap.
type heap[E heapElement[E]] []E

type heapElement[E any] interface {
	before(E) bool
	setIndex(i int) // called when the element's index changes; -1: it was removed
}

func (h *heap[E]) push(e E) {
	*h = append(*h, e)
	h.up(len(*h) - 1)
}

// pop removes the first element and returns it.
func (h *heap[E]) pop() E {
	e := (*h)[0]
	h.remove(0)
	return e
}

// remove removes the element at index i.
func (h *heap[E]) remove(i int) {
	s := *h
	last := len(s) - 1
	s[i].setIndex(-1)

	var zero E
	moved := s[last]
	s[last] = zero
	*h = s[:last]
	if i < last {
		s[i] = moved
		h.fix(i)
	}
	if last == 0 {
		*h = nil // free the memory
	}
}

// fix restores the order after the element at index i has changed its rank.
func (h *heap[E]) fix(i int) {
	if !h.up(i) {
		h.down(i)
	}
}

// up moves the element at index i towards the front, and reports whether it moved.
func (h *heap[E]) up(i int) (moved bool) {
	s := *h
	e := s[i]
	for i > 0 {
		parent := (i - 1) / 2
		if !e.before(s[parent]) {
			break
		}
		s[i] = s[parent]
		s[i].setIndex(i)
		i, moved = parent, true
	}

	s[i] = e
	e.setIndex(i)
	return moved
}

// down moves the element at index i towards the end.
func (h *heap[E]) down(i int) {
	s := *h
	e := s[i]
	for {
		child := 2*i + 1
		if child >= len(s) {
			break
		}
		if child+1 < len(s) && s[child+1].before(s[child]) {
			child++
		}
		if !s[child].before(e) {
			break
		}

		s[i] = s[child]
		s[i].setIndex(i)
		i = child
	}

	s[i] = e
	e.setIndex(i)
}
