package heap

import "encoding/binary"

// listPage is the number of elements on a page of a list.
const listPage = 2048

// A list is a row of numbers in pages, since it may grow with the heap.
type list struct {
	cache  *cache
	space  uint64
	length uint64
}

func (h *Machine) newList(space uint64, number uint32) list {
	return list{cache: &h.cache, space: space + uint64(number)}
}

func (l *list) at(i uint64) uint64 {
	return binary.LittleEndian.Uint64(l.cache.read(pageKey{l.space, i / listPage})[i%listPage*8:])
}

func (l *list) set(i, n uint64) {
	binary.LittleEndian.PutUint64(l.cache.change(pageKey{l.space, i / listPage}).data[i%listPage*8:], n)
}

func (l *list) push(n uint64) {
	p := l.cache.change(pageKey{l.space, l.length / listPage})
	p.data = binary.LittleEndian.AppendUint64(p.data[:l.length%listPage*8], n)
	l.length++
}

func (l *list) pop() uint64 {
	n := l.at(l.length - 1)
	l.cut(l.length - 1)
	return n
}

// cut shortens the list. The page for the next element stays.
func (l *list) cut(length uint64) {
	for number := l.length / listPage; number > length/listPage; number-- {
		l.cache.remove(pageKey{l.space, number})
	}
	l.length = length
}
