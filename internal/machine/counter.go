package machine

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

const counterVersion = 1

// Counter is a signed 64-bit counter. The zero value is 0.
//
// Every operation is answered at once, with OK or Refused, and int64(Num) is the value after it. A
// sum wraps around as in sync/atomic. A session's additions remain when it ends.
type Counter struct{ v int64 }

// Add adds delta and answers OK: Num is the sum, Aux is 1 if it wrapped and 0 otherwise.
func (c *Counter) Add(out *Out[None], who Who, delta int64) {
	old := c.v
	c.v += delta

	var wrapped uint64
	if delta > 0 && c.v < old || delta < 0 && c.v > old {
		wrapped = 1
	}
	out.Add(Effect[None]{To: who, Code: OK, Num: uint64(c.v), Aux: wrapped})
}

// Load answers OK with the value in Num.
func (c *Counter) Load(out *Out[None], who Who) {
	out.Emit(who, OK, uint64(c.v))
}

// Store sets the value and answers OK: Num is the value, Aux the one before it, in
// two's complement as well.
func (c *Counter) Store(out *Out[None], who Who, v int64) {
	out.Add(Effect[None]{To: who, Code: OK, Num: uint64(v), Aux: uint64(c.v)})
	c.v = v
}

// CompareAndSet sets the value if it is old.
//
//   - OK: it was; Num is the new value.
//   - Refused: it was not; Num is the value. Nothing is changed.
func (c *Counter) CompareAndSet(out *Out[None], who Who, old, v int64) {
	if c.v != old {
		out.Emit(who, Refused, uint64(c.v))
		return
	}

	c.v = v
	out.Emit(who, OK, uint64(c.v))
}

// Expire does nothing: a counter has no state per session.
func (c *Counter) Expire(*Out[None], Session) {}

// Destroy resets the counter to 0. It has no effects, because a counter has no waiters.
func (c *Counter) Destroy(*Out[None]) { c.v = 0 }

// Idle reports whether the value is 0.
func (c *Counter) Idle() bool { return c.v == 0 }

// Value returns the current value.
func (c *Counter) Value() int64 { return c.v }

// AppendBinary appends the state to b.
func (c *Counter) AppendBinary(b []byte) []byte {
	return binary.AppendVarint(append(b, counterVersion), c.v)
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (c *Counter) Restore(b []byte) error {
	r := binenc.NewReader(b)
	ok := r.Byte() == counterVersion
	if v := r.Varint(); ok && r.End() {
		c.v = v
		return nil
	}
	return ErrMalformed
}
