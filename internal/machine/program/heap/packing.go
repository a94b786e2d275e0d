package heap

// This file keeps the groups of a large state in their stored form while they are not in use.
//
// An unpacked object has a record of 72 bytes and an allocation for its content, and Go's collector must visit both. With
// millions of them, the hub could not afford to collect often, and so would take twice its cache. A packed group is one
// allocation without pointers. Which groups are packed has no effect on any result.

import (
	"bytes"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostUnpacked is the number of groups of a state that stay unpacked. A program has no such bound: it is far more likely to
// change millions of small objects over and over.
const mostUnpacked = 4096

// unpack makes the group of a page usable. For a state the objects' content stays in the packed bytes, and the page keeps
// those until it changes. So a group that is only read costs no copy in either direction.
func (c *cache) unpack(p *page) {
	h := c.heap
	if p.group = h.readGroup(p.data); !h.ofCopies {
		p.data = nil
	}
	c.reweigh(p)
	c.noteUnpacked(p)
}

func (c *cache) noteUnpacked(p *page) {
	if c.heap.ofCopies {
		c.unpacked = append(c.unpacked, p)
	}
}

// packOldest packs groups in the order of their unpacking. A group that is in constant use has its turn too, but only once
// for thousands of others.
func (c *cache) packOldest() {
	for len(c.unpacked) > c.mostUnpacked {
		p := c.unpacked[0]
		c.unpacked[0], c.unpacked = nil, c.unpacked[1:]
		if p.group == nil { // it has left the cache
			continue
		}

		if p.data == nil {
			p.data = bytes.Clone(c.storedForm(p))
		}
		p.group = nil
		c.reweigh(p)
	}
}

// storedForm returns the bytes of a page for the store. They are valid until the next call.
func (c *cache) storedForm(p *page) []byte {
	if p.group == nil || p.data != nil {
		return p.data
	}
	c.heap.frame = p.group.append(c.heap.frame[:0])
	return c.heap.frame
}

// findPacked returns one object of a packed group without its holders, or nil. It changes nothing.
func findPacked(data []byte, id uint64) *object {
	c, g := codec{reads: true, borrows: true, r: protocol.Reader{Rest: data}}, group{}
	numbers(&c, &g.present)
	index, found := g.search(id)
	if !found {
		return nil
	}

	var encoded []byte
	o := new(object)
	for range index + 1 {
		if isLikeLast := c.r.Bool(); !isLikeLast {
			encoded, _ = c.r.Bytes(), c.r.Bytes()
		}
		*o = object{}
		c.object(o)
	}
	o.shape = parseShape(encoded)
	return o
}
