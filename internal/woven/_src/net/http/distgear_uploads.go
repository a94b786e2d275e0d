package http

// This file brings the body of a member's request to home. There are three ways:
//
//   - Bytes in memory are copied, so that the goroutine's buffer stays private.
//   - What comes from a file of the member is sent beforehand. If home read it there, the member's loss would end the program.
//   - Any other reader becomes shared, and the transport reads it at home. It may be a pipe whose writer waits for the
//     response, so it must not be read ahead.

import (
	"bytes"
	"context"
	"internal/athome"
	"internal/distgear/member"
	"io"
	"os"
	"unsafe"
)

// A dgUpload has either content, or a spool, or the request's own body, which may be nil.
type dgUpload struct {
	hasContent bool
	content    []byte
	rewinds    bool // the request has a GetBody

	spool *os.File // a file at home that has no name

	body    io.ReadCloser
	getBody func() (io.ReadCloser, error)
}

// dgPrepareUpload closes the request's body, unless the transport is going to.
func dgPrepareUpload(ctx context.Context, req *Request) (u dgUpload, err error) {
	switch body := req.Body; {
	case body == nil || body == NoBody:
		return dgUpload{body: body}, nil
	case req.Trailer != nil:
		// The reader may fill in the trailer as it goes.
	case isKnownInMemoryReader(body):
		defer body.Close()
		var content bytes.Buffer
		_, err = io.Copy(&content, body)
		return dgUpload{hasContent: true, content: content.Bytes(), rewinds: req.GetBody != nil}, err
	case member.LeadsToOwnFile((*[2]unsafe.Pointer)(unsafe.Pointer(&body))[1]):
		defer body.Close()
		return dgSendAhead(ctx, req)
	}
	return dgUpload{body: req.Body, getBody: req.GetBody}, nil
}

// dgSendAhead reads the whole body. The goroutine takes a checkpoint at each chunk, with its position in the file.
func dgSendAhead(ctx context.Context, req *Request) (dgUpload, error) {
	var spool *os.File
	for {
		chunk, err := io.ReadAll(io.LimitReader(req.Body, dgChunkSize))
		isLast := len(chunk) < dgChunkSize
		if err == nil && isLast && spool == nil {
			return dgUpload{hasContent: true, content: chunk, rewinds: req.GetBody != nil}, nil
		}

		if err == nil {
			err = context.Cause(ctx)
		}
		if err == nil {
			spool, err = dgSpool(spool, chunk)
		}

		switch {
		case err != nil && spool != nil:
			spool.Close()
			return dgUpload{}, err
		case err != nil || isLast:
			return dgUpload{spool: spool}, err
		}
	}
}

// dgSpool appends a chunk to a file at home, which it makes if there is none.
func dgSpool(before *os.File, chunk []byte) (spool *os.File, err error) {
	athome.Call("upload of an HTTP request", func() {
		if spool = before; spool == nil {
			if spool, err = os.CreateTemp("", "distgear-upload-"); err != nil {
				return
			}
			os.Remove(spool.Name()) // its space is free once the file is closed
		}
		_, err = spool.Write(chunk)
	})
	return spool, err
}

// attachTo runs at home.
func (u dgUpload) attachTo(req *Request) {
	switch {
	case u.hasContent:
		content := u.content
		open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
		req.Body, _ = open()
		if u.rewinds {
			req.GetBody = open
		}
	case u.spool != nil:
		req.Body = struct {
			io.Reader
			io.Closer
		}{io.NewSectionReader(u.spool, 0, 1<<63-1), u.spool}
	default:
		req.Body, req.GetBody = u.body, u.getBody
	}
}
