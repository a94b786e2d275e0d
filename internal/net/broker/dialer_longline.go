package broker

import (
	"bytes"
	"errors"
	"os"
	"time"
)

// longLineError is what a server sends before it closes a connection for a protocol line that is too long. The NATS
// client would never reconnect after reading it.
const longLineError = "-ERR 'maximum control line exceeded'\r\n"

// closeWait is how long a server may take to close the connection after longLineError.
const closeWait = 500 * time.Millisecond

// hideLongLineError returns the result of a read that has returned these bytes. If the server has closed the connection
// with longLineError, the NATS client sees only the closing, and dials again.
func (c *replayConn) hideLongLineError(read []byte) (n int, err error) {
	if !bytes.HasSuffix(read, []byte(longLineError)) {
		return len(read), nil
	}

	// A user's message may end with the same text. The connection stays open then.
	next := make([]byte, 1)
	_ = c.SetReadDeadline(time.Now().Add(closeWait)) // if it fails, so does the read
	n, err = c.Conn.Read(next)
	_ = c.SetReadDeadline(time.Time{})
	if n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		c.head = next[:n]
		return len(read), nil
	}

	c.dialer.log.Error("the NATS server has closed the connection for a long protocol line: dialling again (its max_control_line must be at least 4096)")
	return len(read) - len(longLineError), err
}
