package testcluster

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A link carries the connections between one node and the hub. The zero value passes data at once.
type link struct {
	mu     sync.Mutex
	healed chan struct{} // closed by heal; nil unless the link is cut
	delay  time.Duration
	down   bool       // it refuses connections
	ends   []net.Conn // of the connections since the last disconnect
}

// carry forwards data between the two ends of a new connection.
func (l *link) carry(near, far net.Conn) {
	l.mu.Lock()
	l.ends = append(l.ends, near, far)
	down := l.down
	l.mu.Unlock()

	greeted := new(atomic.Bool)
	go l.forward(far, near, greeted) // both end with the connection; the bubble waits for them
	go l.forward(near, far, greeted)
	if down { // since the dial began
		l.disconnect()
	}
}

func (l *link) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.ends {
		_ = c.Close() // closing a pipe cannot fail
	}
	l.down, l.ends = true, nil
}

func (l *link) isDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.down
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
	l.down = false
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
func (l *link) forward(dst, src net.Conn, greeted *atomic.Bool) {
	// The buffer holds more than a test sends during a cut. The NATS client writes with a mutex held,
	// so a write that blocked would stop the bubble's clock.
	chunks := make(chan chunk, 4096)
	go l.read(src, chunks, greeted)

	for c := range chunks {
		time.Sleep(time.Until(c.due))
		l.awaitHealed()
		_, _ = dst.Write(c.data) // if dst has ended, the other direction closes src
	}

	l.awaitHealed() // a cut holds back the end of a connection too
	_ = dst.Close() // closing a pipe cannot fail
}

// read sends the data of src to chunks, and closes chunks when src ends. It sets greeted at the
// end of the connection's handshake.
func (l *link) read(src net.Conn, chunks chan<- chunk, greeted *atomic.Bool) {
	defer close(chunks)
	buf := make([]byte, 32<<10)
	for {
		n, err := src.Read(buf)
		if err != nil {
			return
		}

		// The handshake is not delayed. The NATS client waits for it with a mutex held, and the bubble's
		// clock stands still while a goroutine waits for a mutex.
		due := time.Now()
		if greeted.Load() {
			l.mu.Lock()
			due = due.Add(l.delay)
			l.mu.Unlock()
		} else if bytes.Contains(buf[:n], []byte("PONG\r\n")) {
			greeted.Store(true)
		}
		chunks <- chunk{bytes.Clone(buf[:n]), due}
	}
}
