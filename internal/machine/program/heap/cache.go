package heap

// This file keeps pages in memory, and writes them to the store when there is no room.

import (
	"encoding/binary"
	"math"
)

// KeyPrefix is the first byte of the heap's keys in its Store.
const KeyPrefix = '%'

// A pageKey names a page. A space is the ID of the object whose content the pages are, or one of the
// constants below plus a number. Those are no IDs, since they have no maker.
type pageKey struct{ space, number uint64 }

const (
	spaceOfGroups uint64 = iota << 32
	spaceOfLists
	spaceOfNamed
	spaceOfPieces // the first of one for each section

	spaceOfReached uint64 = 64 << 32
)

func (k pageKey) String() string {
	var b [17]byte
	b[0] = KeyPrefix
	binary.BigEndian.PutUint64(b[1:], k.space)
	binary.BigEndian.PutUint64(b[9:], k.number)
	return string(b[:])
}

// A page is bytes. In spaceOfGroups those are a packed group of objects. Such a page may have the unpacked group too, and from
// its next change on has only that.
type page struct {
	key   pageKey
	data  []byte
	group *group

	ring         *ring // nil once it is out of the cache
	newer, older *page
	weight       int64 // as its ring has counted it
	unweighed    bool
	isNew        bool // it has never been saved
}

// pageWeight is what a page takes beside its content, with its place in the cache's map.
const pageWeight = 144

// A ring has pages in the order of their last use.
type ring struct {
	head   page // its older one is the newest
	weight int64
}

func (r *ring) oldest() *page { return r.head.newer }

func (r *ring) add(p *page) {
	p.ring, p.newer, p.older = r, &r.head, r.head.older
	p.newer.older, p.older.newer = p, p
	r.weight += p.weight
}

func (p *page) leaveRing() {
	p.newer.older, p.older.newer = p.older, p.newer
	p.ring.weight -= p.weight
	p.ring, p.newer, p.older = nil, nil, nil
}

// A cache has the pages that are in memory. They leave it only in trim and remove.
type cache struct {
	heap           *Machine
	pages          map[pageKey]*page
	recent         [16]*page // quicker than the map
	saved, changed ring
	unweighed      []*page // changed since the last trim
	unpacked       []*page // of a state, oldest first; some may have left the cache
	mostUnpacked   int
	newWeight      int64 // of the pages with isNew
	limit          int64
	mostUnsaved    int64 // 0: only limit bounds the changed pages
	hasStored      bool  // the store may have pages
}

// mostEvicted bounds the bytes by which a slice shrinks the cache when its limit has fallen.
const mostEvicted = 2 << 20

func (c *cache) init(h *Machine) {
	c.heap, c.pages, c.limit, c.mostUnpacked = h, map[pageKey]*page{}, math.MaxInt64, mostUnpacked
	for _, r := range []*ring{&c.saved, &c.changed} {
		r.head.newer, r.head.older = &r.head, &r.head
	}
}

func (c *cache) bytes() int64 { return c.saved.weight + c.changed.weight }

func (c *cache) renewLimit() {
	if memory := c.heap.config.Memory; memory != nil {
		c.limit = max(memory(), c.bytes()-mostEvicted)
	}
}

// find returns a page that the caller does not change, or nil. A group is unpacked.
func (c *cache) find(key pageKey) *page {
	p := c.findOrLoad(key)
	if key.space == spaceOfGroups && p != nil && p.group == nil {
		c.unpack(p)
	}
	return p
}

func (c *cache) findOrLoad(key pageKey) *page {
	recent := &c.recent[(5*key.space+key.number)%uint64(len(c.recent))]
	if p := *recent; p != nil && p.key == key && p.ring != nil {
		return p
	}

	p := c.pages[key]
	if p == nil {
		return c.load(key)
	}
	r := p.ring
	p.leaveRing()
	r.add(p)
	*recent = p
	return p
}

func (c *cache) load(key pageKey) *page {
	if !c.hasStored {
		return nil
	}
	value, ok := c.heap.config.Store().Get(key.String())
	if !ok {
		return nil
	}

	p := &page{key: key, data: []byte(value)}
	p.weight = p.weigh()
	c.pages[key] = p
	c.saved.add(p)
	return p
}

// read returns the bytes of a page, or nil.
func (c *cache) read(key pageKey) []byte {
	if p := c.find(key); p != nil {
		return p.data
	}
	return nil
}

// appendPage appends the bytes of a page to b. It leaves a page in the store that is only there, so that
// one pass over a large array does not displace all else.
func (c *cache) appendPage(b []byte, key pageKey) []byte {
	if c.pages[key] != nil || !c.hasStored {
		return append(b, c.read(key)...)
	}
	value, _ := c.heap.config.Store().Get(key.String())
	return append(b, value...)
}

// change returns a page that the caller may change. It makes an empty one if there is none.
func (c *cache) change(key pageKey) *page {
	c.heap.preservePage(key)
	p := c.find(key)
	if p == nil {
		p = &page{key: key, isNew: true}
		c.pages[key] = p
		c.changed.add(p)
	} else if p.ring != &c.changed {
		p.leaveRing()
		c.changed.add(p)
	}
	if p.group != nil {
		p.data = nil
	}

	if !p.unweighed {
		p.unweighed = true
		c.unweighed = append(c.unweighed, p)
	}
	return p
}

func (c *cache) remove(key pageKey) {
	c.heap.preservePage(key)
	if p := c.pages[key]; p != nil {
		c.evict(p)
	}
	if c.hasStored {
		c.heap.config.Store().Delete(key.String())
	}
}

// noteOld takes a page out of newWeight.
func (c *cache) noteOld(p *page) {
	if p.isNew {
		p.isNew = false
		c.newWeight -= p.weight
	}
}

func (c *cache) evict(p *page) {
	c.noteOld(p)
	p.leaveRing()
	p.data, p.group = nil, nil
	delete(c.pages, p.key)
}

func (p *page) weigh() int64 {
	if p.group != nil {
		return pageWeight + p.group.weigh()
	}
	return pageWeight + int64(cap(p.data))
}

func (c *cache) reweigh(p *page) {
	weight := p.weigh()
	p.ring.weight += weight - p.weight
	if p.isNew {
		c.newWeight += weight - p.weight
	}
	p.weight = weight
}

// trim brings the cache within its limits.
func (c *cache) trim() {
	for _, p := range c.unweighed {
		p.unweighed = false
		if p.ring != nil {
			c.reweigh(p)
		}
	}
	clear(c.unweighed)
	c.unweighed = c.unweighed[:0]
	c.packOldest()

	if c.heap.config.Store == nil {
		return
	}
	for c.mostUnsaved != 0 && c.changed.weight > c.mostUnsaved {
		c.save(c.changed.oldest())
	}
	for c.bytes() > max(c.limit, 0) {
		victim := c.saved.oldest()
		if c.changed.weight > c.saved.weight {
			victim = c.changed.oldest()
			c.save(victim)
		}
		c.evict(victim)
	}
}

func (c *cache) save(p *page) {
	c.heap.config.Store().Put(p.key.String(), string(c.storedForm(p)))
	c.hasStored = true

	c.noteOld(p)
	p.leaveRing()
	c.saved.add(p)
}

// LimitUnsaved bounds Usage.Unsaved, and so the time of Save, from now on. Zero ends the bound.
func (h *Machine) LimitUnsaved(bytes int64) {
	h.cache.mostUnsaved = bytes
	h.cache.trim()
}

// Save writes all changed pages to the Store, which then has all of the heap that AppendBinary leaves out.
func (h *Machine) Save() {
	c := &h.cache
	for c.trim(); c.changed.weight > 0; {
		c.save(c.changed.oldest())
	}
}
