package objects

import (
	"context"
	"errors"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Request is an operation in progress whose replies are handled one by one. It is for operations that
// grant something: the grant must be registered before the ledger's next output is handled, which may be
// its loss. For other operations use Base.Do or Base.Wait.
type Request struct {
	Number uint64 // of the operation in its session

	base    *Base
	obj     *ledger.Object
	session machine.Session
	onReply func(*Request, *Reply) // may be nil
	replies chan Reply             // has room for all: Granted, and the final one
}

// A Reply is a reply to a Request. It has a Code, unless the session was lost, or the hub is Silent.
type Reply struct {
	Code     machine.Code
	Num, Aux uint64
	Silent   bool // the hub has not answered since the context ended
}

// Send sends an operation in a session in which the object is open. If it returns an error, the operation
// was not sent.
//
// onReply is called with each reply before Wait or Next returns it. The calls come in the order of the
// ledger, from the goroutine that handles its outputs, so onReply must not block.
func (b *Base) Send(ctx context.Context, op string, o proto.Op, onReply func(*Request, *Reply)) (*Request, error) {
	if b.Err != nil {
		return nil, b.Err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}

	for {
		r := &Request{base: b, obj: b.object(), onReply: onReply, replies: make(chan Reply, 2)}

		var err error
		if r.session, err = r.obj.OpenFor(ctx, o); err != nil {
			return nil, b.userError(op, err)
		}

		r.Number, err = r.obj.Start(r.session, r, o)
		switch {
		case err == nil:
			return r, nil
		case !errors.Is(err, ledger.ErrLost):
			return nil, b.userError(op, err)
		}
		// The session was lost before the operation was sent: try the next one.
	}
}

// Output implements ledger.Receiver.
func (r *Request) Output(o *proto.Output) (done bool) {
	r.deliver(Reply{Code: o.Code, Num: o.Num, Aux: o.Aux})
	return o.Code != machine.Granted
}

// Lost implements ledger.Receiver.
func (r *Request) Lost() { r.deliver(Reply{}) }

func (r *Request) deliver(reply Reply) {
	if r.onReply != nil {
		r.onReply(r, &reply)
	}
	r.replies <- reply
}

// Wait waits for the next reply. If ctx ends first, Wait cancels the operation and reports ctxEnded. The
// reply then says whether the operation was cancelled in time.
func (r *Request) Wait(ctx context.Context) (reply Reply, ctxEnded bool) {
	select {
	case reply = <-r.replies:
		return reply, false
	case <-ctx.Done():
	}

	r.FollowUp(proto.Op{Verb: proto.VerbAbandon, A: r.Number})
	return r.Next(ctx), true
}

// Next waits for the next reply. When ctx has ended, it does not wait for a hub that does not answer.
func (r *Request) Next(ctx context.Context) Reply {
	select {
	case reply := <-r.replies:
		return reply
	case <-ctx.Done():
	}

	select {
	case reply := <-r.replies:
		return reply
	case <-r.base.Node.Ledger.AnswerTimeout():
		return Reply{Silent: true}
	}
}

// FollowUp sends an operation that has no answer and belongs to the request, such as the release of a grant.
// If the session of the request is lost, there is nothing to release or cancel any more, and nothing is sent.
func (r *Request) FollowUp(o proto.Op) { _, _ = r.obj.Start(r.session, nil, o) }

// Err returns the error that users see for a reply that is neither a grant nor a refusal. If ctx has ended
// too, the error wraps its cause.
func (r *Request) Err(ctx context.Context, op string, reply Reply) error {
	if reply.Silent {
		return r.base.userError(op, ledger.NoAnswer(ctx))
	}

	switch reply.Code {
	case 0:
		return withCause(ctx, r.base.userError(op, ledger.ErrLost))
	case machine.Gone:
		return r.base.userError(op, ledger.ErrGone)
	}
	return r.base.invalidError(op)
}
