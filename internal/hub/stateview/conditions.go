package stateview

// This file wakes the goroutines that wait at a sync.Cond for the data that an edit changes.
//
// The hub cannot know which condition a program would signal. It takes the nearest, since programs keep one beside its data.
// To wake all would also disturb the waiters for other data, which need not look again if the program wakes them only once.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

// wakeWaiters does a Broadcast at the conditions of the innermost struct that has any, or else at those among the roots.
func (e *editor) wakeWaiters(around []value) {
	for _, v := range slices.Backward(around) {
		if v.kind() == catalogue.Struct && e.broadcastAt(v.fields()) {
			return
		}
	}
	e.broadcastAt(e.roots())
}

// broadcastAt reports whether some of the members are conditions.
func (e *editor) broadcastAt(members []member) (hasAny bool) {
	for _, m := range members {
		tickets := m.value.ticketsOfCondition()
		if !tickets.exists() {
			continue
		}
		hasAny = true

		// The tickets of copies that have ended may be left over.
		drawn, called := tickets.unsigned()>>32, tickets.Uint(tickets.place(), 4)
		if drawn != called && tickets.object.ID != 0 && e.heap.IsHeld(tickets.object) {
			e.draft.changesAt(tickets.object.ID, tickets.place()).Tickets(tickets.place(), drawn<<32|drawn)
			e.notes = append(e.notes, "the change wakes the goroutines that wait at the condition "+m.name)
		}
	}
	return hasAny
}

// ticketsOfCondition returns the zero value unless v is a sync.Cond, or points to one.
func (v value) ticketsOfCondition() value {
	if v.exists() && v.Type.Name == "*sync.Cond" {
		v = v.elem()
	}
	if v.exists() && v.Type.Name == "sync.Cond" {
		for _, f := range v.fields() {
			if f.value.kind() == catalogue.Tickets {
				return f.value
			}
		}
	}
	return value{}
}
