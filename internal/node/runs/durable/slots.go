package durable

import "github.com/distgear/distgear/internal/base/bounds"

// A node owns at most maxOwnedRuns runs. If one event's runs took them all, because its steps hang or are
// slow, the runs of all other events would wait. So when the slots are full, the node stops offering the event
// that has the most, and offers that many slots in addition to the others. It offers the event again when a
// tenth of those runs are gone.

// slotUse says which events use the node's slots. Client.mu guards it.
type slotUse struct {
	owned    map[string]int // by event: its runs
	withheld map[string]int // by event that is not offered: its runs when that began
}

// slots returns how many runs the node offers to own.
func (u *slotUse) slots() int {
	n := bounds.Of(maxOwnedRuns, 4)
	for _, runs := range u.withheld {
		n += runs
	}
	return n
}

// setLease records that a run has a new lease here. It is called with mu held.
func (c *Client) setLease(r *ownedRun) {
	if c.leases[r.lease.Number] == nil {
		c.use.owned[r.granted.Kind]++
	}
	c.leases[r.lease.Number] = r

	if c.withholdIfFull() {
		c.sendOffer()
	}
}

// dropLease records that a lease is over, unless a later one has replaced it. It is called with mu held.
func (c *Client) dropLease(r *ownedRun) {
	if c.leases[r.lease.Number] != r {
		return
	}
	delete(c.leases, r.lease.Number)

	kind := r.granted.Kind
	c.use.owned[kind]--
	if runs, withheld := c.use.withheld[kind]; withheld && c.use.owned[kind] <= runs*9/10 {
		delete(c.use.withheld, kind)
		c.withholdIfFull()
		c.sendOffer()
	}
}

// dropAllLeases forgets all leases, and returns their runs. It is called with mu held.
func (c *Client) dropAllLeases() []*ownedRun {
	all := c.ownedRuns()
	c.leases, c.use = map[uint64]*ownedRun{}, slotUse{owned: map[string]int{}, withheld: map[string]int{}}
	return all
}

// withholdIfFull withholds events until a slot is free, and reports whether the offer has changed.
func (c *Client) withholdIfFull() (changed bool) {
	for len(c.kinds) > 1 && len(c.leases) >= c.use.slots() {
		most := ""
		for _, kind := range c.kinds {
			if _, withheld := c.use.withheld[kind]; !withheld && c.use.owned[kind] > c.use.owned[most] {
				most = kind
			}
		}
		if most == "" {
			break
		}
		c.use.withheld[most], changed = c.use.owned[most], true
	}
	return changed
}
