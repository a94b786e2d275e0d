package machine

// Topic delivers published messages to its subscribers. The zero value has no subscribers and begins
// with message 1.
//
// Messages are numbered without gaps, and a subscriber receives all that are published during its
// subscription, in order. Nothing is retained for later subscribers. A topic that was dropped while
// idle continues after the number passed to NewTopic, so publishers see numbers that grow but may
// have gaps.
type Topic[V any] struct {
	last uint64 // number of the last message
	subs []Who  // in order of subscription
}

// NewTopic returns a topic whose next message has the number last+1. Pass the highest Last of all
// dropped or destroyed topics, so that the numbers under one name never decrease.
func NewTopic[V any](last uint64) *Topic[V] { return &Topic[V]{last: last} }

// Publish sends v to all subscribers, including the publisher if it is one.
//
//   - OK, first: Num is the message's number, Aux the number of subscribers.
//   - Message to each subscriber, oldest first: Num is the message's number, Aux the publisher's
//     session, Val is v. All effects share v.
func (t *Topic[V]) Publish(out *Out[V], who Who, v V) {
	t.last++
	out.Add(Effect[V]{To: who, Code: OK, Num: t.last, Aux: uint64(len(t.subs))})
	for _, s := range t.subs {
		out.Add(Effect[V]{To: s, Code: Message, Num: t.last, Aux: uint64(who.Session), Val: v})
	}
}

// Subscribe adds the caller as a subscriber, and answers OK with the number of the last message
// before the subscription in Num. Each request of a session is a subscription of its own; repeating
// a request changes nothing and is answered in the same way.
func (t *Topic[V]) Subscribe(out *Out[V], who Who) {
	if t.find(who) < 0 {
		t.subs = append(t.subs, who)
	}
	out.Emit(who, OK, t.last)
}

// Unsubscribe ends the subscription that the request who made.
//
//   - OK: Num is the number of the last message that the subscriber receives; none follows.
//   - Stale: there is no such subscription.
func (t *Topic[V]) Unsubscribe(out *Out[V], who Who) {
	i := t.find(who)
	if i < 0 {
		out.Emit(who, Stale, t.last)
		return
	}

	t.subs = append(t.subs[:i], t.subs[i+1:]...)
	out.Emit(who, OK, t.last)
}

// Expire removes the subscriptions of a session that has ended. It has no effects.
func (t *Topic[V]) Expire(_ *Out[V], s Session) {
	kept := t.subs[:0]
	for _, w := range t.subs {
		if w.Session != s {
			kept = append(kept, w)
		}
	}
	t.subs = kept
}

// Destroy removes all subscribers and sends them Gone, in order, with the number of the last message
// in Num. The numbering continues.
func (t *Topic[V]) Destroy(out *Out[V]) {
	for _, w := range t.subs {
		out.Emit(w, Gone, t.last)
	}
	t.subs = nil
}

// Idle reports whether the topic has no subscribers. It may then be dropped; pass its Last to
// NewTopic for its successor.
func (t *Topic[V]) Idle() bool { return len(t.subs) == 0 }

// Last returns the number of the last message.
func (t *Topic[V]) Last() uint64 { return t.last }

// Subscribers returns the number of subscribers.
func (t *Topic[V]) Subscribers() int { return len(t.subs) }

func (t *Topic[V]) find(who Who) int {
	for i, w := range t.subs {
		if w == who {
			return i
		}
	}
	return -1
}
