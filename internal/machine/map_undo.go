package machine

import "slices"

// MapUndo records what the changes of a map have replaced, so that an earlier state can be read.
type MapUndo[V any] struct {
	// Room is the number of bytes that may still be recorded. Several undos may share it.
	Room *int64

	// Lost says that the record is incomplete: it had no room, or all entries were dropped at once.
	Lost bool

	replaced []slotState[V] // oldest first
}

// slotState is a slot at some time. A free slot has rev 0, and the key that was stored in it next.
type slotState[V any] struct {
	slot uint32
	entry
	content[V]
}

// RecordInto makes the map record its changes in undo, or stop recording if undo is nil.
func (m *Map[V]) RecordInto(undo *MapUndo[V]) { m.undo = undo }

func (m *Map[V]) slotState(slot uint32) slotState[V] {
	if slot >= m.slots.n || m.slots.at(slot).rev == 0 {
		return slotState[V]{slot: slot}
	}
	return slotState[V]{slot, *m.slots.at(slot), *m.slots.content(slot)}
}

// beforeChange saves a slot for the snapshot and the undo. If the slot is free, key goes into it.
func (m *Map[V]) beforeChange(slot uint32, key string) {
	m.frozen.saveSlot(slot)
	u := m.undo
	if u == nil || u.Lost {
		return
	}

	old := m.slotState(slot)
	if old.rev == 0 {
		old.key = key
	}
	u.replaced = append(u.replaced, old)
	if *u.Room -= m.slots.sizeOf(old.content) + contentOverhead; *u.Room < 0 {
		u.lose()
	}
}

// lose marks the record as incomplete. u may be nil.
func (u *MapUndo[V]) lose() {
	if u != nil {
		u.Lost, u.replaced = true, nil
	}
}

// EntryBefore returns a map that has only the entry of key, if any, as it was before the changes in
// undos. These are all changes since then, oldest first.
func (m *Map[V]) EntryBefore(undos []*MapUndo[V], key string) *Map[V] {
	var then slotState[V]
	if slot, ok := m.slot(key); ok {
		then = m.slotState(slot)
	}
	for _, u := range slices.Backward(undos) {
		if i := slices.IndexFunc(u.replaced, func(s slotState[V]) bool { return s.key == key }); i >= 0 {
			then = u.replaced[i]
		}
	}

	single := &Map[V]{}
	if then.rev != 0 {
		single.set(nil, 0, key, then.v, 0, 0)
		*single.slots.at(0) = then.entry
	}
	return single
}

// RangeBefore returns a function that does what Range did before the changes in undos, except that
// it does not set Aux.
func (m *Map[V]) RangeBefore(undos []*MapUndo[V]) func(out *Out[V], who Who, cursor uint64, limit int) {
	replaced, end := map[uint64]slotState[V]{}, uint64(m.slots.n)
	for _, u := range slices.Backward(undos) {
		for _, s := range slices.Backward(u.replaced) {
			replaced[uint64(s.slot)], end = s, max(end, uint64(s.slot)+1)
		}
	}

	return func(out *Out[V], who Who, cursor uint64, limit int) {
		slot := cursor
		for ; slot < end && limit > 0 && slot-cursor < maxSkippedSlots; slot++ {
			s, ok := replaced[slot]
			if !ok {
				s = m.slotState(uint32(slot))
			}
			if s.rev != 0 {
				out.Add(Effect[V]{To: who, Code: OK, Num: s.rev, Key: s.key, Val: s.v})
				limit--
			}
		}
		if slot >= end {
			slot = 0
		}
		out.Emit(who, OK, slot)
	}
}
