// Package frames stands for a library of WebSockets. A write in progress sets a flag, and holds a lock that is a channel.
package frames

import "net"

type Conn struct {
	conn      net.Conn
	protocol  string
	buffer    []byte
	lock      chan struct{}
	isWriting bool
}

func New(conn net.Conn, protocol string) *Conn {
	return &Conn{conn: conn, protocol: protocol, lock: make(chan struct{}, 1)}
}

func (c *Conn) Protocol() (string, error) { return c.protocol, nil }

// Send calls during between its two writes.
func (c *Conn) Send(text string, during func()) error {
	if c.isWriting {
		panic("concurrent write")
	}
	c.isWriting = true
	c.lock <- struct{}{}
	defer func() {
		<-c.lock
		c.isWriting = false
	}()

	c.buffer = append(c.buffer[:0], text...)
	c.conn.Write(c.buffer)
	during()
	_, err := c.conn.Write([]byte("\n"))
	return err
}

func (c *Conn) Close() error {
	c.lock <- struct{}{}
	return c.conn.Close()
}
