// Package slowlink forwards TCP connections on loopback as a slower network would. It needs no privileges, and no
// queueing discipline of the kernel.
package slowlink

import (
	"bytes"
	"net"
	"sync"
	"time"
)

const (
	chunkSize = 32 << 10 // bytes

	// lead is how far ahead of a busy wire a connection may queue. It covers the lateness of timers.
	lead = 4 * time.Millisecond
)

// A Link delays each direction of its connections, and lets all of them share one wire in each direction.
type Link struct {
	listener   net.Listener
	delay      time.Duration
	goroutines sync.WaitGroup

	toTarget, fromTarget wire
}

// A wire sends one chunk after the other.
type wire struct {
	rate float64 // bytes in a second; zero means no limit

	mu     sync.Mutex
	freeAt time.Time
	bytes  int64
}

// reserve returns when a chunk that is queued now will have been sent.
func (w *wire) reserve(size int) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.bytes += int64(size)
	if now := time.Now(); w.freeAt.Before(now) {
		w.freeAt = now
	}
	if w.rate > 0 {
		w.freeAt = w.freeAt.Add(time.Duration(float64(size) / w.rate * float64(time.Second)))
	}
	return w.freeAt
}

func (w *wire) count() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.bytes
}

// Start returns a link to target. rate is in bytes a second, and zero means no limit.
func Start(target string, delay time.Duration, rate float64) (*Link, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	l := &Link{listener: listener, delay: delay, toTarget: wire{rate: rate}, fromTarget: wire{rate: rate}}
	l.goroutines.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			l.goroutines.Go(func() { l.connect(near.(*net.TCPConn), far.(*net.TCPConn)) })
		}
	})
	return l, nil
}

// Addr returns the address to dial in place of the target.
func (l *Link) Addr() string { return l.listener.Addr().String() }

// Bytes returns how much has passed so far.
func (l *Link) Bytes() (toTarget, fromTarget int64) { return l.toTarget.count(), l.fromTarget.count() }

// Close waits until the connections have ended, so the processes that made them must have.
func (l *Link) Close() {
	l.listener.Close()
	l.goroutines.Wait()
}

func (l *Link) connect(near, far *net.TCPConn) {
	var directions sync.WaitGroup
	directions.Go(func() { l.forward(near, far, &l.toTarget) })
	l.forward(far, near, &l.fromTarget)
	directions.Wait()
	near.Close()
	far.Close()
}

// forward reads and writes on separate goroutines, so that the delays of chunks do not add up.
func (l *Link) forward(from, to *net.TCPConn, w *wire) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 4096) // more than arrive within one delay

	l.goroutines.Go(func() {
		defer close(chunks)
		buffer := make([]byte, chunkSize)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			sent := w.reserve(n)
			chunks <- chunk{bytes.Clone(buffer[:n]), sent.Add(l.delay)}
			time.Sleep(time.Until(sent) - lead)
		}
	})

	for c := range chunks {
		time.Sleep(time.Until(c.due))
		_, _ = to.Write(c.data) // the other direction notices the end
	}
	_ = to.CloseWrite()
}
