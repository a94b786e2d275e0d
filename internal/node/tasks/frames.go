package tasks

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// This file has the messages between a FastQueue and the workers of other nodes. The parsers accept
// any bytes without a panic; their error is machine.ErrMalformed.

// The kinds of commands between a queue and remote workers. The executor's name follows.
const (
	KindOffer    = "_offer:"    // polls a node's offers; answered when their version differs from the input
	KindTask     = "_task:"     // an attempt; the number of the worker and the action follow too
	KindRecall   = "_recall:"   // one way: give an attempt back if it has not started
	KindProgress = "_progress:" // one way, to the queue: the progress of an attempt
)

// TaskPrefix returns the kind of commands to one worker of an executor, without the action.
func TaskPrefix(executor string, worker uint64) string {
	return KindTask + executor + ":" + strconv.FormatUint(worker, 10) + ":"
}

// The limits that ParseOffers enforces.
const (
	maxOffers = 1 << 10
	maxKinds  = 1 << 12
	maxSlots  = 1 << 20
)

// AppendLease appends a lease: the task's number and the epoch.
func AppendLease(b []byte, l taskqueue.Lease) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, l.Number), uint64(l.Epoch))
}

// ParseLease parses what AppendLease wrote, and returns the bytes that follow.
func ParseLease(b []byte) (l taskqueue.Lease, rest []byte, err error) {
	r := binenc.NewReader(b)
	l.Number, l.Epoch = r.Uint(math.MaxUint64), uint32(r.Uint(math.MaxUint32))
	if r.Bad() {
		return taskqueue.Lease{}, nil, machine.ErrMalformed
	}
	return l, r.Rest(), nil
}

// appendAttemptHeader appends the lease of an attempt, and its depth unless that is 0. The depth comes first, in the
// place of a lease's epoch; no task has the number 0.
func appendAttemptHeader(b []byte, l taskqueue.Lease, depth uint8) []byte {
	if depth > 0 {
		b = AppendLease(b, taskqueue.Lease{Epoch: uint32(depth)})
	}
	return AppendLease(b, l)
}

// parseAttemptHeader parses what appendAttemptHeader wrote, and returns the bytes that follow.
func parseAttemptHeader(b []byte) (l taskqueue.Lease, depth uint8, rest []byte, err error) {
	l, rest, err = ParseLease(b)
	if err == nil && l.Number == 0 {
		depth = uint8(min(l.Epoch, taskqueue.MaxDepth))
		l, rest, err = ParseLease(rest)
	}
	return l, depth, rest, err
}

// pollFormat ends a poll. Workers of 0.5.0 send all their conditions only to a queue that sends this byte.
const pollFormat = 2

// appendPoll appends the input of a KindOffer command: the version that the queue has, and pollFormat.
func appendPoll(b []byte, version uint64) []byte {
	return append(binary.AppendUvarint(b, version), pollFormat)
}

// parsePoll parses what appendPoll wrote. Versions count from 1.
func parsePoll(b []byte) (version uint64) {
	version, _ = binary.Uvarint(b)
	return version
}

// pollAnswer is the answer to a KindOffer command.
type pollAnswer struct {
	version    uint64
	offers     map[uint64]taskqueue.Offer            // by the number of the worker
	conditions map[uint64][]taskqueue.LeaseCondition // likewise
}

// append appends the offers, and then:
//
//	count (nestedSlots conditions)*
func (p *pollAnswer) append() []byte {
	b := AppendOffers(p.version, p.offers)

	b = binary.AppendUvarint(b, uint64(len(p.offers)))
	for _, number := range slices.Sorted(maps.Keys(p.offers)) {
		b = binary.AppendUvarint(b, uint64(p.offers[number].NestedSlots))
		b = binenc.AppendBytes(b, taskqueue.AppendConditions(nil, p.conditions[number]))
	}
	return b
}

func parsePollAnswer(b []byte) (p pollAnswer, err error) {
	r := binenc.NewReader(b)
	if p.version, p.offers = readOffers(&r); len(r.Rest()) > 0 {
		p.conditions = map[uint64][]taskqueue.LeaseCondition{}
		if r.Uvarint() != uint64(len(p.offers)) {
			r.Fail()
		}

		for _, number := range slices.Sorted(maps.Keys(p.offers)) {
			o := p.offers[number]
			o.NestedSlots = int(r.Uint(maxSlots))
			p.offers[number] = o
			if p.conditions[number], err = taskqueue.ParseConditions(r.Bytes()); err != nil {
				r.Fail()
			}
		}
	}

	if !r.End() {
		return pollAnswer{}, machine.ErrMalformed
	}
	return p, nil
}

// ParseProgress parses what follows the lease in a KindProgress command: two numbers, and the value if there is
// one.
func ParseProgress(b []byte) (wire.Progress, error) {
	r := binenc.NewReader(b)
	p := wire.Progress{Done: int64(r.Uint(math.MaxInt64)), Total: int64(r.Uint(math.MaxInt64)), Value: string(r.Rest())}
	if r.Bad() {
		return wire.Progress{}, machine.ErrMalformed
	}

	p.Counted = p.Value == "" || p.Done != 0 || p.Total != 0
	return p, nil
}

// AppendOffers encodes the offers of a node's workers:
//
//	version count (number slots prefetch bytes count kind* count (label value)*)*
func AppendOffers(version uint64, offers map[uint64]taskqueue.Offer) []byte {
	b := binary.AppendUvarint(nil, version)
	b = binary.AppendUvarint(b, uint64(len(offers)))
	for _, number := range slices.Sorted(maps.Keys(offers)) {
		o := offers[number]
		for _, n := range []uint64{number, uint64(o.Slots), uint64(o.Prefetch), uint64(o.Bytes), uint64(len(o.Kinds))} {
			b = binary.AppendUvarint(b, n)
		}
		for _, k := range o.Kinds {
			b = binenc.AppendBytes(b, k)
		}

		b = binary.AppendUvarint(b, uint64(len(o.Labels)))
		for _, k := range slices.Sorted(maps.Keys(o.Labels)) {
			b = binenc.AppendBytes(binenc.AppendBytes(b, k), o.Labels[k])
		}
	}
	return b
}

// ParseOffers returns the offers in the answer to a KindOffer command.
func ParseOffers(b []byte) (version uint64, offers map[uint64]taskqueue.Offer, err error) {
	p, err := parsePollAnswer(b)
	return p.version, p.offers, err
}

// readOffers reads what AppendOffers wrote.
func readOffers(r *binenc.Reader) (version uint64, offers map[uint64]taskqueue.Offer) {
	version = r.Uint(math.MaxUint64)
	offers = map[uint64]taskqueue.Offer{}

	for range r.Uint(maxOffers) {
		number := r.Uint(math.MaxUint64)
		o := taskqueue.Offer{Slots: int(r.Uint(maxSlots)), Prefetch: int(r.Uint(maxSlots)), Bytes: int(r.Uint(math.MaxInt32))}
		for range r.Uint(maxKinds) {
			if k := string(r.Bytes()); !r.Bad() {
				o.Kinds = append(o.Kinds, k)
			}
		}

		for range r.Uint(maxKinds) {
			k := string(r.Bytes())
			if v := string(r.Bytes()); !r.Bad() {
				if o.Labels == nil {
					o.Labels = map[string]string{}
				}
				o.Labels[k] = v
			}
		}

		if r.Bad() || len(o.Kinds) == 0 { // no kinds would mean any kind
			r.Fail()
			return 0, nil
		}
		offers[number] = o
	}
	return version, offers
}
