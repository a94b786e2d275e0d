package http

// This file brings the body of a member's request to home. A program may use its reader again if the transport has not read
// it, as after a refused connection. So the reader advances no earlier than in one process. There are three ways:
//
//   - Bytes in memory are copied, so that the goroutine's buffer stays private. Afterwards the reader skips what home has sent.
//   - The goroutine itself reads what comes from a file of the member, whenever the transport wants more. If home read that
//     there, the member's loss would end the program.
//   - Any other reader becomes shared, and the transport reads it at home. It may be a pipe whose writer waits for the
//     response, so it must not be read ahead.

import (
	"bytes"
	"errors"
	"internal/athome"
	"internal/distgear/member"
	"io"
	"sync"
	"unsafe"
)

// A dgUpload has either content, or a feed, or the request's own body, which may be nil.
type dgUpload struct {
	hasContent bool
	content    []byte
	sent       int // the part of content that the transport had read when it returned

	isFed bool
	feed  *dgSource // made at home

	rewinds bool // the request has a GetBody

	body    io.ReadCloser
	getBody func() (io.ReadCloser, error)
}

func dgPrepareUpload(req *Request) dgUpload {
	switch body := req.Body; {
	case body == nil || body == NoBody:
		return dgUpload{body: body}
	case req.Trailer != nil:
		// The reader may fill in the trailer as it goes.
	case isKnownInMemoryReader(body):
		return dgUpload{hasContent: true, content: dgPeek(dgInnermost(body)), rewinds: req.GetBody != nil}
	case member.LeadsToOwnFile((*[2]unsafe.Pointer)(unsafe.Pointer(&body))[1]):
		return dgUpload{isFed: true, rewinds: req.GetBody != nil}
	}
	return dgUpload{body: req.Body, getBody: req.GetBody}
}

// dgInnermost removes the wrappers that isKnownInMemoryReader sees through.
func dgInnermost(r io.Reader) io.Reader {
	if inner, isWrapped := unwrapNopCloser(r); isWrapped {
		return dgInnermost(inner)
	}
	if tracked, isTracked := r.(*readTrackingBody); isTracked {
		return dgInnermost(tracked.ReadCloser)
	}
	return r
}

// A dgSeekable is a bytes.Reader or a strings.Reader.
type dgSeekable interface {
	io.ReaderAt
	io.Seeker
	Len() int
	Size() int64
}

// dgPeek returns a copy of what a reader in memory has left.
func dgPeek(r io.Reader) []byte {
	if buffer, isBuffer := r.(*bytes.Buffer); isBuffer {
		return bytes.Clone(buffer.Bytes())
	}

	seekable := r.(dgSeekable)
	content := make([]byte, seekable.Len())
	seekable.ReadAt(content, seekable.Size()-int64(len(content)))
	return content
}

func dgSkip(r io.Reader, n int) {
	if buffer, isBuffer := r.(*bytes.Buffer); isBuffer {
		buffer.Next(n)
	} else {
		r.(dgSeekable).Seek(int64(n), io.SeekCurrent)
	}
}

// send makes the request, and closes its body unless the transport does.
func (x *dgExchange) send(body io.ReadCloser) {
	const what = "HTTP request"
	if !x.upload.isFed {
		athome.Call(what, x.perform)
		if x.upload.hasContent {
			dgSkip(dgInnermost(body), x.upload.sent)
			body.Close()
		}
		return
	}

	// The goroutine takes a checkpoint at each chunk, with its position in the file.
	defer body.Close()
	for wantsMore := x.startFed(); wantsMore; {
		chunk, err := io.ReadAll(io.LimitReader(body, dgChunkSize))
		if err == nil && len(chunk) < dgChunkSize {
			err = io.EOF
		}
		wantsMore = x.upload.feed.add(chunk, err)
	}
}

// startFed begins the request at home, and reports whether the transport wants the body.
func (x *dgExchange) startFed() (wantsBody bool) {
	athome.Call("HTTP request", func() {
		f := &dgFeed{expectsContinue: x.request.expectsContinue()}
		f.changed.L = &f.mu
		x.upload.feed = &dgSource{feed: f}
		go func() {
			defer func() { f.finish(x.response != nil, recover()) }()
			x.perform()
		}()
		wantsBody = f.await()
	})
	return wantsBody
}

// add hands the transport a chunk, and reports whether it wants another.
func (s *dgSource) add(chunk []byte, err error) (wantsMore bool) {
	athome.Call("upload of an HTTP request", func() {
		s.feed.add(chunk, err)
		wantsMore = s.feed.await()
	})
	return wantsMore
}

// A dgFeed is the body that the transport reads while a goroutine of a member supplies it.
type dgFeed struct {
	expectsContinue bool

	mu      sync.Mutex
	changed sync.Cond
	pending bytes.Buffer
	err     error  // unless nil, it follows pending
	chunks  int    // so far
	first   []byte // the first chunk, while it is the only one

	isWanted, isClosed bool // by the transport

	// These are set when RoundTrip has returned.
	isFinished, hasResponse bool
	panicked                any
}

var errDGBodyAbandoned = errors.New("net/http: the request has ended before its body")

func (f *dgFeed) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for f.pending.Len() == 0 && f.err == nil {
		f.isWanted = true
		f.changed.Broadcast()
		f.changed.Wait()
	}
	if f.pending.Len() == 0 {
		return 0, f.err
	}
	return f.pending.Read(p)
}

func (f *dgFeed) Close() error {
	f.change(func() { f.isClosed = true })
	return nil
}

// again is the request's GetBody. Only a body of one chunk is still at hand.
func (f *dgFeed) again() (body io.ReadCloser, err error) {
	f.change(func() {
		switch {
		case f.chunks == 0:
			f.isClosed, body = false, f
		case f.chunks == 1 && f.err == io.EOF:
			body = io.NopCloser(bytes.NewReader(f.first))
		default:
			err = errCannotRewind
		}
	})
	return body, err
}

func (f *dgFeed) add(chunk []byte, err error) {
	f.change(func() {
		f.pending.Write(chunk)
		f.err, f.isWanted, f.first = err, false, nil
		if f.chunks++; f.chunks == 1 {
			f.first = chunk
		}
	})
}

func (f *dgFeed) finish(hasResponse bool, panicked any) {
	f.change(func() { f.isFinished, f.hasResponse, f.panicked = true, hasResponse, panicked })
}

func (f *dgFeed) change(apply func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	apply()
	f.changed.Broadcast()
}

// await reports whether the goroutine is to supply another chunk. If not, RoundTrip has returned.
func (f *dgFeed) await() (wantsMore bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for !f.isFinished && !(f.isWanted && f.err == nil) {
		f.changed.Wait()
	}
	if f.panicked != nil {
		panic(f.panicked)
	}
	if !f.isFinished {
		return true
	}

	// A server may respond first and read afterwards. The goroutine is about to turn to that response, so it supplies
	// all the rest before.
	isRejected := f.expectsContinue && f.chunks == 0 && !f.isWanted
	if f.err == nil && f.hasResponse && !f.isClosed && !isRejected {
		return true
	}
	if f.err == nil {
		f.err = errDGBodyAbandoned
		f.changed.Broadcast()
	}
	return false
}

// attachTo runs at home. It returns a function that is to follow RoundTrip.
func (u *dgUpload) attachTo(req *Request) (afterwards func()) {
	switch {
	case u.hasContent:
		content := u.content
		first := bytes.NewReader(content)
		req.Body = io.NopCloser(first)
		if u.rewinds {
			req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
		}

		// After an early response the transport may still be reading, as it would be with the program's own reader.
		return func() { u.sent = len(content) - first.Len() }
	case u.isFed:
		req.Body = u.feed.feed
		if u.rewinds {
			req.GetBody = u.feed.feed.again
		}
	default:
		req.Body, req.GetBody = u.body, u.getBody
	}
	return nop
}
