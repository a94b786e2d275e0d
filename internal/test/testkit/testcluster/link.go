package testcluster

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// A link carries the connections between one node and the hub. The zero value passes data at once.
type link struct {
	mu     sync.Mutex
	healed chan struct{} // closed by heal; nil unless the link is cut
	delay  time.Duration
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed == nil {
		l.healed = make(chan struct{})
	}
}

func (l *link) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.healed != nil {
		close(l.healed)
		l.healed = nil
	}
}

func (l *link) setDelay(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = d
}

// awaitHealed waits until the link is not cut.
func (l *link) awaitHealed() {
	l.mu.Lock()
	healed := l.healed
	l.mu.Unlock()
	if healed != nil {
		<-healed
	}
}

// A chunk is the result of one read, and the time at which to deliver it.
type chunk struct {
	data []byte
	due  time.Time
}

// forward copies src to dst until src ends, and then closes dst.
func (l *link) forward(dst, src net.Conn) {
	// The buffer holds more than a test sends during a cut. The NATS client writes with a mutex held,
	// so a write that blocked would stop the bubble's clock.
	chunks := make(chan chunk, 4096)
	go l.read(src, chunks)

	for c := range chunks {
		time.Sleep(time.Until(c.due))
		l.awaitHealed()
		_, _ = dst.Write(c.data) // if dst has ended, the other direction closes src
	}

	l.awaitHealed() // a cut holds back the end of a connection too
	_ = dst.Close() // closing a pipe cannot fail
}

// read sends the data of src to chunks, and closes chunks when src ends.
func (l *link) read(src net.Conn, chunks chan<- chunk) {
	defer close(chunks)
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		if err != nil {
			return
		}

		l.mu.Lock()
		due := time.Now().Add(l.delay)
		l.mu.Unlock()
		chunks <- chunk{bytes.Clone(buf[:n]), due}
	}
}
