package http

// This file makes a member's requests at home: see member/clients.go. Only the transport works there. Redirects, cookies
// and the program's own RoundTrippers run on the goroutine that makes the request.

import (
	"context"
	"internal/athome"
	"internal/distgear/member"
	"io"
	"net"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"time"
	"unsafe"
)

var (
	// dgDefault is the first DefaultTransport. Each process has its own, and a pointer to it means home's at home.
	dgDefault = DefaultTransport.(*Transport)

	// dgPristine is dgDefault as it began. A member uses dgOwnDefault in its place, so that only the program changes it.
	dgPristine, dgOwnDefault Transport
)

func init() {
	for _, t := range []*Transport{&dgPristine, &dgOwnDefault} {
		reflect.ValueOf(t).Elem().Set(reflect.ValueOf(dgDefault).Elem())
	}
}

// dgIsChangedDefault reports, in a member, whether the transport has settings that home does not know.
func (t *Transport) dgIsChangedDefault() bool {
	bytesOf := func(t *Transport) string { return unsafe.String((*byte)(unsafe.Pointer(t)), unsafe.Sizeof(*t)) }
	return t == dgDefault && bytesOf(t) != bytesOf(&dgPristine)
}

// dgPlace returns the process that has the transport's connections, or 0 for this one.
func (t *Transport) dgPlace() uint32 {
	if !runtime.DGInMember() || t.dgIsChangedDefault() || t != dgDefault && t.dgServesRepeats() {
		return 0
	}
	return member.HomeIfElsewhere()
}

// dgServesRepeats reports whether the user has allowed the goroutine's requests to happen twice, and the transport is
// its process's. Such requests use the network of the member's machine.
func (t *Transport) dgServesRepeats() bool {
	return !runtime.DGIsShared(unsafe.Pointer(t)) && member.Repeats()
}

func dgCall(_ uint32, f func()) { athome.Call("use of an http.Transport", f) }

// RegisterProtocol works at home. The setup of HTTP/2 bypasses it, since that belongs to the process which makes the request.
func (t *Transport) RegisterProtocol(scheme string, rt RoundTripper) {
	if place := t.dgPlace(); place != 0 {
		dgCall(place, func() { t.RegisterProtocolNative(scheme, rt) })
	} else {
		t.RegisterProtocolNative(scheme, rt)
	}
}

// dgOwnFor returns the transport with which a member makes a request by itself, or nil if home is to make it.
func (t *Transport) dgOwnFor(req *Request) *Transport {
	if t.dgIsChangedDefault() || t.dgServesRepeats() || dgIsForOwnListener(req) {
		return t.dgWithOwnRequests()
	}
	return nil
}

// dgWithOwnRequests returns the transport that has the requests which this process has made by itself with t.
func (t *Transport) dgWithOwnRequests() *Transport {
	if runtime.DGInMember() && t == dgDefault && !t.dgIsChangedDefault() {
		return &dgOwnDefault
	}
	return t
}

// dgIsForOwnListener reports whether a request is for a server that a goroutine of this member has started.
func dgIsForOwnListener(req *Request) bool {
	if req.URL == nil {
		return false
	}

	host, service, _ := net.SplitHostPort(canonicalAddr(req.URL))
	ip := net.ParseIP(host)
	port, _ := strconv.Atoi(service)
	return (host == "" || host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()) && member.ListensOn(port)
}

func (t *Transport) roundTrip(req *Request) (*Response, error) {
	if member.IsHome() {
		return t.dgRoundTripForHome(req)
	}

	if runtime.DGInMember() {
		own := t.dgOwnFor(req)
		if own == nil {
			return t.dgRoundTripForMember(req)
		}
		t = own
	}

	// The system calls are made by the goroutines of the transport.
	member.BeginEffect("used a socket for an HTTP request")
	defer member.EndEffect()
	return t.roundTripNative(req)
}

// dgRoundTripForHome returns a response that does not lead to its connection, since a member may get it.
func (t *Transport) dgRoundTripForHome(req *Request) (*Response, error) {
	member.CountUseOfClient(req.Context().Done() != nil)
	runtime.DGCountCalls(nil, 0, int(max(req.ContentLength, 0)))

	sent, relay := req, (*context.DGRelay)(nil)
	if context.DGIsShared(req.Context()) {
		var ctx context.Context
		ctx, relay = context.DGSend(req.Context()).Relay()
		sent = req.WithContext(ctx)
	}

	resp, err := t.roundTripNative(sent)
	if resp != nil && sent != req {
		resp.Request = req
	}
	if err != nil || !dgHasStream(resp) {
		relay.Stop()
		return resp, err
	}

	resp.Body = &dgBody{source: dgNewSource(resp.Body, nil, relay.Stop), limit: dgLimitOf(resp, req.Context(), time.Time{})}
	return resp, nil
}

// dgHasStream reports whether a response has a body to read. After a switch of protocols it has a socket instead.
func dgHasStream(resp *Response) bool {
	if resp == nil {
		return false
	}
	_, isSocket := resp.Body.(io.Writer)
	return resp.Body != nil && resp.Body != NoBody && !isSocket
}

// A dgExchange is a member's request and home's answer. It has copies, so that the goroutine's own objects stay private.
type dgExchange struct {
	transport *Transport
	request   Request // without its body and context
	upload    dgUpload
	context   context.DGSent
	deadline  time.Time // of Client.Timeout, or zero

	response *Response // without its request, and without its body if that is a stream
	first    dgChunk   // of the stream
	source   *dgSource // of its rest; nil if first is all
	isStream bool
	err      error
}

func (t *Transport) dgRoundTripForMember(req *Request) (*Response, error) {
	x, ctx := &dgExchange{transport: t}, req.Context()
	if limited, hasTimeout := ctx.(*dgTimeoutContext); hasTimeout {
		ctx, x.deadline = limited.Context, limited.deadline
	}

	x.request = Request{
		Method: req.Method, URL: cloneURL(req.URL), Host: req.Host, Header: req.Header.Clone(), Trailer: req.Trailer,
		Proto: req.Proto, ProtoMajor: req.ProtoMajor, ProtoMinor: req.ProtoMinor, Close: req.Close, Cancel: req.Cancel,
		ContentLength: req.ContentLength, TransferEncoding: slices.Clone(req.TransferEncoding),
	}
	x.upload, x.context = dgPrepareUpload(req), context.DGSend(ctx)

	x.send(req.Body)
	if x.response == nil {
		return nil, x.err
	}

	resp := *x.response
	resp.Request, resp.Header, resp.Trailer = req, resp.Header.Clone(), resp.Trailer.Clone()
	if x.isStream {
		body := &dgBody{source: x.source, response: &resp, limit: dgLimitOf(&resp, ctx, x.deadline)}
		body.accept(x.first)
		resp.Body = body
	}
	return &resp, x.err
}

// perform runs at home.
func (x *dgExchange) perform() {
	ctx, relay := x.context.Relay()
	release := relay.Stop
	if !x.deadline.IsZero() {
		var cancel func()
		ctx, cancel = context.WithDeadline(ctx, x.deadline)
		release = func() {
			cancel()
			relay.Stop()
		}
	}

	req := x.request.WithContext(ctx)
	afterwards := x.upload.attachTo(req)
	resp, err := x.transport.roundTripNative(req)
	afterwards()
	if err != nil || resp == nil {
		release()
		x.err = err
		return
	}

	// The answer becomes shared as soon as x leads to it, so it is completed first.
	answer, isStream := *resp, dgHasStream(resp)
	answer.Request, answer.Trailer = nil, resp.Trailer.Clone()
	if !isStream {
		release()
		x.response = &answer
		return
	}

	answer.Body = nil
	source := dgNewSource(resp.Body, resp, release)
	x.response, x.isStream, x.first = &answer, true, source.stream.take(false)
	if x.first.err == nil {
		x.source = source
	}
}

// A dgTimeoutContext brings the deadline of Client.Timeout to a transport that works at home. No code of the program
// waits for it, so it needs no timer in the member.
type dgTimeoutContext struct {
	context.Context
	deadline time.Time
}

// setRequestCancel leaves Client.Timeout to home. Go's own would start a timer or a goroutine, beside which the caller
// could take no checkpoint.
func setRequestCancel(req *Request, rt RoundTripper, deadline time.Time) (stopTimer func(), didTimeout func() bool) {
	if deadline.IsZero() || !runtime.DGInMember() {
		return setRequestCancelNative(req, rt, deadline)
	}

	isLate := func() bool { return !time.Now().Before(deadline) }
	if t, isDirect := rt.(*Transport); isDirect && t != nil && t.dgOwnFor(req) == nil {
		if !timeBeforeContextDeadline(deadline, req.Context()) {
			return nop, alwaysFalse
		}
		req.ctx = &dgTimeoutContext{req.Context(), deadline}
		return nop, isLate
	}

	if req.Cancel != nil || knownRoundTripperImpl(rt, req) || !member.LeavesContextToHome(false, true) {
		return setRequestCancelNative(req, rt, deadline)
	}

	// A RoundTripper of the program may watch the context or the older channel.
	ctx, stop := context.WithDeadline(req.Context(), deadline)
	done, cancel := ctx.Done(), make(chan struct{})
	req.ctx, req.Cancel = ctx, cancel
	athome.Start(func() {
		if <-done; isLate() {
			close(cancel)
		}
	})
	return stop, isLate
}
