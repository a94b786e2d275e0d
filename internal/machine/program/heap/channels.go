package heap

// This file keeps the values in the buffers of channels. A part has values with their numbers, as they were
// sent. Those that have left the channel stay until all of the part have.

import "github.com/distgear/distgear/internal/woven/protocol"

const valuesPerPart = 16

func (o *object) addTaker(process uint32) {
	o.needDetail()
	if o.shareOf(process) == nil {
		o.shares = append(o.shares, share{process: process})
	}
}

// applyValues applies the rest of a RecordValues.
func (h *Machine) applyValues(id uint64, o *object, r *protocol.Reader) {
	taken, values := r.Uint(), protocol.Reader{Rest: r.Bytes()}
	if taken < o.taken {
		r.Failed = true
		return
	}

	h.touch(id)
	from, end := o.parts()
	h.visits.discard(id, from, min(end, taken/valuesPerPart))
	o.taken, o.put = taken, max(o.put, taken)

	sender := o.shareOf(h.commit.sender)
	hasAll := sender != nil && max(sender.values, o.taken) >= o.put
	for ; len(values.Rest) > 0 && !r.Failed; o.put++ {
		start := values.Rest
		number, _ := values.Uint(), values.Bytes()
		r.Failed = values.Failed || number != o.put

		part := h.changePart(id, o, o.put/valuesPerPart)
		*part = append(*part, start[:len(start)-len(values.Rest)]...)
	}
	if hasAll {
		sender.values = o.put
	}
}

// valuesFrom returns the end of a part that has the values from a number on.
func valuesFrom(part []byte, number uint64) []byte {
	for r := (protocol.Reader{Rest: part}); len(part) > 0 && r.Uint() < number; part = r.Rest {
		r.Bytes()
	}
	return part
}

func (h *Machine) addNamesOfValues(values []byte) {
	for r := (protocol.Reader{Rest: values}); len(r.Rest) > 0; {
		r.Uint()
		h.addNames(r.Bytes())
	}
}

// supplyValues has a process sent the values that it lacks, if the object is a channel that it takes from.
func (h *Machine) supplyValues(p *process, id uint64) {
	o := h.find(id)
	if o == nil || o.class != protocol.Channel {
		return
	}
	if taker := o.shareOf(p.number); taker != nil && max(taker.values, o.taken) < o.put {
		h.visits.add(visit{purpose: toSendValues, process: p.number, id: id, part: taker.values / valuesPerPart})
	}
}

func (h *Machine) sendValues(p *process, id uint64, o *object, number uint64, part []byte) {
	h.touch(id)
	taker := o.shareOf(p.number)
	values := valuesFrom(part, max(taker.values, o.taken))
	taker.values = min((number+1)*valuesPerPart, o.put)

	h.addNamesOfValues(values)
	h.giveAll(p, h.names)
	w := h.writerFor(p)
	w.Record(protocol.RecordValues, id)
	w.Uint(o.taken)
	w.Bytes(values)
}
