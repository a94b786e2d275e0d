package http

// This file lets any process read the body of a response whose connection is at home.

import (
	"context"
	"internal/athome"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// dgChunkSize is the number of bytes of a body from which they go to the other process as one object.
const dgChunkSize = 512 << 10

// A dgChunk is a part of a body. It never changes once home has returned it.
type dgChunk struct {
	bytes   []byte
	err     error  // unless nil, the chunk is the last, and home has closed the body
	trailer Header // of the last chunk
}

// A dgBody is what the program reads. It is plain data, so checkpoints have the reader's position. As with Go's own
// bodies, Close may interrupt a Read.
type dgBody struct {
	source   *dgSource // nil if the first chunk was the last
	response *Response // which gets the trailer; nil if the transport has made the response itself

	limit              dgLimit
	rest               dgChunk
	hasEnded, isClosed atomic.Bool // at home; by the program
}

// A dgLimit says until when the bytes that home has read ahead are the program's. The zero value means for ever.
type dgLimit struct {
	ctx      context.Context
	deadline time.Time // of Client.Timeout, or zero
}

// dgLimitOf sets none for HTTP/2, whose transport reads ahead too, and keeps what it has read.
func dgLimitOf(resp *Response, ctx context.Context, deadline time.Time) dgLimit {
	if resp.ProtoMajor != 1 {
		return dgLimit{}
	}
	return dgLimit{ctx, deadline}
}

func (l dgLimit) err() error {
	switch {
	case l.ctx != nil && l.ctx.Err() != nil:
		return context.Cause(l.ctx)
	case !l.deadline.IsZero() && !time.Now().Before(l.deadline):
		return context.DeadlineExceeded
	}
	return nil
}

// A dgSource is a shared object whose fields only home has. It has one of the two.
type dgSource struct {
	stream *dgStream
	feed   *dgFeed
}

// A dgStream is the transport's body, and what was read of it ahead. At most one goroutine reads that body at a time.
type dgStream struct {
	body     io.ReadCloser
	response *Response // whose trailer goes with the last chunk, or nil
	release  func()    // follows the end of the body, perhaps more than once

	readsAhead bool // take has been called; only the program's reader uses this field

	mu        sync.Mutex
	changed   sync.Cond
	isReading bool // the goroutine of readAhead runs
	ahead     dgChunk
}

func dgNewSource(body io.ReadCloser, response *Response, release func()) *dgSource {
	s := &dgStream{body: body, response: response, release: release}
	s.changed.L = &s.mu
	return &dgSource{stream: s}
}

func (b *dgBody) Read(p []byte) (int, error) {
	if !runtime.DGInMember() && b.source != nil && !b.source.stream.readsAhead {
		return b.source.stream.readDirectly(p)
	}
	if b.isClosed.Load() {
		return 0, errReadOnClosedResBody
	}

	if len(b.rest.bytes) == 0 && b.rest.err == nil && len(p) > 0 {
		var next dgChunk
		source := b.source
		athome.Call("read of an HTTP response", func() { next = source.stream.take(true) })
		b.accept(next)
	}

	b.cutIfCancelled()
	n := copy(p, b.rest.bytes)
	b.rest.bytes = b.rest.bytes[n:]
	if len(b.rest.bytes) > 0 {
		return n, nil
	}

	b.rest.bytes = nil // so that the chunk can be freed
	if b.rest.trailer != nil {
		mergeSetHeader(&b.response.Trailer, b.rest.trailer.Clone()) // the program may have a copy of the response
		b.rest.trailer = nil
	}
	return n, b.rest.err
}

// cutIfCancelled leaves the program what Go's transport may have in its buffer when it closes the connection. Many programs
// read a short body after they have cancelled its request.
func (b *dgBody) cutIfCancelled() {
	const buffered = 4 << 10
	if len(b.rest.bytes) <= buffered {
		return
	}
	if err := b.limit.err(); err != nil {
		b.rest = dgChunk{bytes: b.rest.bytes[:buffered], err: err}
	}
}

func (b *dgBody) accept(chunk dgChunk) {
	b.rest = chunk
	if chunk.err != nil {
		b.hasEnded.Store(true)
	}
}

func (b *dgBody) Close() error {
	if b.isClosed.Swap(true) || b.hasEnded.Load() {
		return nil
	}

	var err error
	source := b.source
	athome.Call("close of an HTTP response", func() { err = source.stream.close() })
	return err
}

// readDirectly serves a goroutine at home. Placement counts the bytes, which a member would have to fetch.
func (s *dgStream) readDirectly(p []byte) (int, error) {
	n, err := s.body.Read(p)
	runtime.DGCountCalls(nil, 0, n)
	if err != nil {
		s.release()
	}
	return n, err
}

func (s *dgStream) close() error {
	defer s.release()
	return s.body.Close()
}

// take returns the next chunk. Unless mustHaveBytes is set, that may be empty although it is not the last.
func (s *dgStream) take(mustHaveBytes bool) dgChunk {
	s.readsAhead = true
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.isReading && s.ahead.err == nil && len(s.ahead.bytes) < dgChunkSize {
		s.isReading = true
		go s.readAhead()
	}
	athome.Gather(&s.changed, func() bool { return !s.isReading }, func() bool { return !mustHaveBytes || len(s.ahead.bytes) > 0 })

	chunk := s.ahead
	s.ahead.bytes = nil
	return chunk
}

// readAhead goes on until a chunk is full or the body has ended.
func (s *dgStream) readAhead() {
	buffer := getCopyBuf()
	defer putCopyBuf(buffer)

	for goesOn := true; goesOn; {
		n, err := s.body.Read(buffer)
		if err != nil {
			s.close()
		}

		s.mu.Lock()
		s.ahead.bytes, s.ahead.err = append(s.ahead.bytes, buffer[:n]...), err
		if err == io.EOF && s.response != nil {
			s.ahead.trailer = s.response.Trailer.Clone()
		}
		goesOn = err == nil && len(s.ahead.bytes) < dgChunkSize
		s.isReading = goesOn
		s.changed.Broadcast()
		s.mu.Unlock()
	}
}
