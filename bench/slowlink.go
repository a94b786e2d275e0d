package main

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// A slowLink forwards TCP connections on loopback, and delays each direction.
type slowLink struct {
	listener   net.Listener
	delay      time.Duration
	goroutines sync.WaitGroup
}

func startSlowLink(target string, delay time.Duration) (*slowLink, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	l := &slowLink{listener: listener, delay: delay}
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
			l.forward(near, far)
			l.forward(far, near)
		}
	})
	return l, nil
}

// close waits until the connections have ended, so the processes that made them must have.
func (l *slowLink) close() {
	l.listener.Close()
	l.goroutines.Wait()
}

// forward reads and writes on separate goroutines, so that the delays of chunks do not add up.
func (l *slowLink) forward(from, to net.Conn) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 4096) // more than arrive within one delay

	l.goroutines.Go(func() {
		defer close(chunks)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(l.delay)}
		}
	})
	l.goroutines.Go(func() {
		defer to.Close()
		for c := range chunks {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // the other direction notices the end
		}
	})
}
