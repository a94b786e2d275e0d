package trial

// This file finds the ends of the messages of HTTP/1. It changes no byte of them, so that the tests see the server and
// not a proxy.

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// maxHead is the size in bytes from which the front gives up finding the end of a head.
const maxHead = 2 << 20

// requestLine matches the first bytes of a request. A long path may fill all that has been read.
var requestLine = regexp.MustCompile(`^[A-Z-]+ (\S+ HTTP/1\.[01]\r?\n|/\S{1000}\S*( [HTP/1.0]*\r?)?$)`)

// readRequest reads the head of a request, of which the reader has the first bytes. If they are anything else, it
// returns what it has read, and nil. It never waits for more from a client of another protocol.
func readRequest(r *bufio.Reader) (head []byte, request *http.Request) {
	first, _ := r.Peek(r.Buffered())
	if !requestLine.Match(first) {
		head = bytes.Clone(first)
		_, _ = r.Discard(len(first))
		return head, nil
	}

	head, err := readHead(r)
	if err == nil {
		request, _ = http.ReadRequest(bufio.NewReader(bytes.NewReader(head))) // the server says what is wrong
	}
	return head, request
}

// readResponse is like readRequest, but waits for the first bytes.
func readResponse(r *bufio.Reader, request *http.Request) (head []byte, response *http.Response) {
	_, _ = r.Peek(1)
	if first, _ := r.Peek(min(r.Buffered(), len("HTTP/"))); len(first) == 0 || !strings.HasPrefix("HTTP/", string(first)) {
		return nil, nil
	}

	head, err := readHead(r)
	if err == nil {
		response, _ = http.ReadResponse(bufio.NewReader(bytes.NewReader(head)), request)
	}
	return head, response
}

// readHead reads up to and including an empty line. It returns what it has read also with an error.
func readHead(r *bufio.Reader) (head []byte, err error) {
	for begin := 0; len(head) < maxHead; {
		part, err := r.ReadSlice('\n')
		head = append(head, part...)
		switch line := string(head[begin:]); {
		case errors.Is(err, bufio.ErrBufferFull):
		case err != nil || line == "\r\n" || line == "\n":
			return head, err
		default:
			begin = len(head)
		}
	}
	return head, bufio.ErrTooLong
}

// copyBody copies a body of a length, or one in chunks with its trailer.
func copyBody(to io.Writer, from *bufio.Reader, length int64, isChunked bool) error {
	if !isChunked {
		_, err := io.CopyN(to, from, length)
		return err
	}

	for {
		line, err := from.ReadSlice('\n')
		digits, _, _ := strings.Cut(string(line), ";")
		if _, writeErr := to.Write(line); err != nil || writeErr != nil {
			return errors.Join(err, writeErr)
		}
		size, err := strconv.ParseUint(strings.TrimSpace(digits), 16, 62)
		if err != nil {
			return err
		}

		if size == 0 {
			trailer, err := readHead(from)
			_, writeErr := to.Write(trailer)
			return errors.Join(err, writeErr)
		}
		if _, err := io.CopyN(to, from, int64(size)+int64(len("\r\n"))); err != nil {
			return err
		}
	}
}

// A lenientWriter drops what it cannot write. A server may answer and hang up before it has read a whole request.
type lenientWriter struct{ to io.Writer }

// Write implements io.Writer.
func (w lenientWriter) Write(b []byte) (int, error) {
	_, _ = w.to.Write(b)
	return len(b), nil
}

// exchange carries a request and its answer, and releases the link. It reports whether a further request may follow.
//
// Each request has a link of its own. One that was kept could be closed by the server just as it is used again.
func (t *trial) exchange(c client, k *link, head []byte, request *http.Request) (goesOn bool) {
	// The body is sent beside the answer, since either side may wait for the other, as with "100 Continue".
	var sendErr error
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		_, _ = k.conn.Write(head) // the answer tells of a broken link
		sendErr = copyBody(lenientWriter{k.conn}, c.reader, request.ContentLength, len(request.TransferEncoding) > 0)
		if sendErr == nil {
			t.noteSent(k)
			_, sendErr = c.reader.Peek(1)
		}
		if sendErr != nil { // a handler that streams has to learn that its client has gone
			_ = k.conn.CloseWrite()
		}
	}()

	response, err := copyAnswer(c.conn, k.reader, request) //nolint:bodyclose // the response has only the head
	if response == nil && err == nil {
		t.tunnel(c, k, sent)
		return false
	}
	t.release(k)

	switch {
	case err != nil && !errors.Is(err, io.EOF):
		reset(c.conn)
	case err != nil || response.Close || request.Close:
		_, _ = c.conn.CloseWrite(), c.conn.SetReadDeadline(time.Now().Add(linger))
		<-sent
		_, _ = io.Copy(io.Discard, c.reader)
	default:
		<-sent
		return sendErr == nil
	}
	<-sent
	return false
}

// copyAnswer copies all that a server says to a request. It returns neither a response nor an error if the rest has no
// end that the front could find, as after the handshake of a WebSocket.
func copyAnswer(to io.Writer, from *bufio.Reader, request *http.Request) (*http.Response, error) {
	for {
		head, response := readResponse(from, request)
		if _, err := to.Write(head); err != nil || response == nil {
			return nil, err
		}

		status, isChunked := response.StatusCode, len(response.TransferEncoding) > 0
		switch {
		case status == http.StatusSwitchingProtocols, request.Method == http.MethodConnect && status/100 == 2:
			return nil, nil //nolint:nilnil // as documented
		case status < http.StatusOK:
		case request.Method == http.MethodHead, status == http.StatusNoContent, status == http.StatusNotModified:
			return response, nil
		case response.ContentLength < 0 && !isChunked:
			return nil, nil //nolint:nilnil // it ends with the connection
		default:
			return response, copyBody(to, from, response.ContentLength, isChunked)
		}
	}
}
