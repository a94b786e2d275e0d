package main

import "log"

// The sizes of the nodes in bytes. Go allocates them without padding or header.
const (
	smallSize = 32
	largeSize = 512
)

const listLength = 1000

type (
	smallNode = node[[smallSize/8 - 1]uint64]
	largeNode = node[[largeSize/8 - 1]uint64]
)

type content interface {
	[smallSize/8 - 1]uint64 | [largeSize/8 - 1]uint64
}

type node[C content] struct {
	next  *node[C]
	words C
}

// value returns the word for a position. It has few bytes that are zero, which a change would omit.
func value(position int) uint64 { return uint64(position+1) * 0x9e3779b97f4a7c15 }

func fill(words []uint64, first int) {
	for i := range words {
		words[i] = value(first + i)
	}
}

func check(words []uint64, first int) {
	for i, word := range words {
		if word != value(first+i) {
			log.Fatalf("word %d is wrong", first+i)
		}
	}
}

// countLists returns the number of lists that have at least so many bytes.
func countLists(bytes, nodeSize int) int { return (bytes-1)/(nodeSize*listLength) + 1 }

// fillList makes n the head of a list, whose content depends on its number, and returns n.
func (n *node[C]) fillList(number int) *node[C] {
	last := n
	for i := range listLength {
		if i > 0 {
			last.next = new(node[C])
			last = last.next
		}
		for j := range len(last.words) {
			last.words[j] = value(number<<20 + i<<8 + j)
		}
	}
	return n
}

func checkList[C content](n *node[C], number int) {
	i := 0
	for ; n != nil; n, i = n.next, i+1 {
		for j := range len(n.words) {
			if n.words[j] != value(number<<20+i<<8+j) {
				log.Fatalf("node %d of list %d is wrong", i, number)
			}
		}
	}
	if i != listLength {
		log.Fatalf("list %d has %d nodes", number, i)
	}
}

func checkLists[C content](lists []*node[C]) {
	for number, list := range lists {
		checkList(list, number)
	}
}
