package fsm

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// From proto.LevelDeploys on, sessions may open a queue or a semaphore with different sizes. The size in
// force, object.param, is the largest that a session which has the object open has asked for. When the last
// session closes the object, the size stays until the next one opens it.
//
// So every session has at least the size that it has asked for, and a rollback needs no special operation.
// Letting the latest opener decide would have each restart of an old node shrink the object during a rollout.

// A resizable is a machine whose parameter is a size that may change.
type resizable interface {
	sizes() *askedSizes
	resize(c *call, size uint64) // serves the waiters that then fit
}

// askedSizes is embedded by each resizable.
type askedSizes struct {
	// smaller has the openers that have asked for less than the size in force. At least one opener is not in it.
	smaller map[machine.Session]uint64
}

func (a *askedSizes) sizes() *askedSizes { return a }

func (a *askedSizes) setSmaller(id machine.Session, size uint64) {
	if a.smaller == nil {
		a.smaller = map[machine.Session]uint64{}
	}
	a.smaller[id] = size
}

// acceptsParam reports whether an object that has one parameter may be opened with another.
func (s *State) acceptsParam(kind proto.Kind, have, want uint64) bool {
	return have == want || s.rules.Deploys && kind.Resizes(have, want)
}

// admitOpener reports whether c.op, a VerbOpen, fits an existing object. Otherwise it answers c.op.
func (c *call) admitOpener(o *object) bool {
	if o.kind != proto.Kind(c.op.A) || !c.acceptsParam(o.kind, o.param, c.op.B) {
		c.answer(machine.Invalid, uint64(o.kind), o.param)
		return false
	}

	x, ok := o.stateMachine.(resizable)
	if !ok || o.handleOf(c.ses) == 0 {
		return true
	}

	// One node runs one release, so a second size is a mistake.
	asked, isSmaller := x.sizes().smaller[c.ses.id]
	if !isSmaller {
		asked = o.param
	}
	if asked != c.op.B && c.op.Req != 0 {
		c.output = proto.Output{Code: machine.Invalid, Num: uint64(o.kind), Aux: asked}
		c.emit(c.who(), &c.output, proto.OwnSize)
	}
	return asked == c.op.B
}

// askForSize records the size with which c.op has made c.ses an opener of an object.
func (c *call) askForSize(o *object) {
	size := c.op.B
	if size == o.param {
		return
	}

	x := o.stateMachine.(resizable)
	asked := x.sizes()
	if size < o.param && o.numOpeners() > 1 {
		asked.setSmaller(c.ses.id, size)
		return
	}

	c.obj = o
	c.beforeChange(o)
	o.eachOpener(func(ses *session, _ uint64) {
		if _, isSmaller := asked.smaller[ses.id]; !isSmaller && ses != c.ses {
			asked.setSmaller(ses.id, o.param)
		}
	})
	o.param = size
	x.resize(c, size)
	c.flushEffects()
}

// withdrawSize forgets the size of c.ses, which is about to close c.obj. It must be called before the
// session's permits are freed, or waiters would get them by the size that ends.
func (c *call) withdrawSize(x resizable) {
	asked := x.sizes()
	delete(asked.smaller, c.ses.id)
	if len(asked.smaller) == 0 || len(asked.smaller) < c.obj.numOpeners()-1 {
		return
	}

	largest := slices.Max(slices.Collect(maps.Values(asked.smaller)))
	maps.DeleteFunc(asked.smaller, func(_ machine.Session, size uint64) bool { return size == largest })
	c.obj.param = largest
	x.resize(c, largest)
}

func (x *queue) resize(c *call, size uint64) {
	x.bound.Capacity = int(min(size, maxItems))
	x.Resize(&c.valueEffects, x.bound.Capacity)
}

func (x *semaphore) resize(c *call, size uint64) {
	x.size = int64(size)
	x.Resize(&c.effects, x.size)
	x.assignTokens(c)
}

// writeSizes writes the smaller sizes of an object that was just written, if it has any.
func (x *snapshot) writeSizes(o *object) {
	r, ok := o.stateMachine.(resizable)
	if !ok || len(r.sizes().smaller) == 0 {
		return
	}

	smaller := r.sizes().smaller
	field := binenc.AppendBytes(nil, o.name)
	for _, id := range slices.Sorted(maps.Keys(smaller)) {
		field = binary.AppendUvarint(binary.AppendUvarint(field, uint64(id)), smaller[id])
	}
	x.end(binenc.AppendField(x.begin(recFields), proto.TagSizes, field))
}

// readSizes is the inverse of writeSizes.
func (x *restorer) readSizes(field []byte) error {
	r := binenc.NewReader(field)
	o := x.names[r.Text()]
	if o == nil {
		return errSnapshot
	}
	sized, ok := o.stateMachine.(resizable)
	if !ok {
		return errSnapshot
	}

	for len(r.Rest()) > 0 {
		ses, size := x.sessions[machine.Session(r.Uvarint())], r.Uvarint()
		if r.Bad() || ses == nil || o.handleOf(ses) == 0 || size >= o.param || !o.kind.Resizes(o.param, size) {
			return errSnapshot
		}
		sized.sizes().setSmaller(ses.id, size)
	}
	return nil
}
