package direct

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// A countingSocket counts its reads and writes, and keeps what is written.
type countingSocket struct {
	net.Conn

	reads, writes atomic.Int64
	written       bytes.Buffer // the Bulk's writes do not overlap
}

func (s *countingSocket) Read(b []byte) (int, error) {
	s.reads.Add(1)
	return s.Conn.Read(b)
}

func (s *countingSocket) Write(b []byte) (int, error) {
	s.writes.Add(1)
	s.written.Write(b)
	return s.Conn.Write(b)
}

// wrap is a Wrapper for a socket that takes nothing without blocking.
func (s *countingSocket) wrap(tcp net.Conn) (net.Conn, func([]byte) int) {
	s.Conn = tcp
	return s, func([]byte) int { return 0 }
}

// bulkPair returns both ends of a connection that has no buffer, so each read takes one whole write.
func bulkPair(t *testing.T) (sender, receiver *Bulk, out, in *countingSocket) {
	g, err := NewGreeter(true)
	if err != nil {
		t.Fatal(err)
	}

	var dialErr error
	var dialing sync.WaitGroup
	a, b := net.Pipe()
	out, in = new(countingSocket), new(countingSocket)
	dialing.Go(func() { sender, dialErr = newBulk(t.Context(), a, out.wrap, g.Offer.answerGreeting) })
	receiver, err = g.GreetBulk(t.Context(), b, in.wrap)
	if dialing.Wait(); errors.Join(err, dialErr) != nil {
		t.Fatal(err, dialErr)
	}
	t.Cleanup(func() { _, _ = sender.Close(), receiver.Close() })
	return sender, receiver, out, in
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func TestBulk_MovesManyRecordsWithOneCall(t *testing.T) {
	const size, records = 8 << 20, 8 << 20 / (16 << 10)
	sender, receiver, out, in := bulkPair(t)
	sent := randomBytes(size)
	go func() { _, _ = sender.Write(sent) }()

	got, reads := make([]byte, size), 0
	for n := 0; n < size; reads++ {
		more, err := receiver.Read(got[n:])
		if n += more; err != nil {
			t.Fatal(err)
		}
	}

	if !bytes.Equal(got, sent) || bytes.Contains(out.written.Bytes(), sent[:32]) {
		t.Error("the bytes have changed, or were not encrypted")
	}
	if out.writes.Load() > records/6 || in.reads.Load() > records/3 || reads > records/3 {
		t.Errorf("%d records took %d writes, %d reads of the socket and %d calls of Read", records, out.writes.Load(), in.reads.Load(), reads)
	}
}

func TestBulk_KeepsTheOrderOfTriedWrites(t *testing.T) {
	sender, receiver, _, _ := bulkPair(t)
	sent := randomBytes(1 << 20)
	if n := sender.TryWrite(sent[:100]); n != 100 {
		t.Fatalf("an idle connection has taken %d of 100 bytes", n)
	}
	if n := sender.TryWrite(sent[100:200]); n != 0 {
		t.Fatalf("it has taken %d bytes although the socket has not taken the earlier ones", n)
	}

	go func() {
		for part := range slices.Chunk(sent[100:], 1000) {
			_, _ = sender.Write(part[sender.TryWrite(part):])
		}
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(receiver, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("other bytes have arrived than were sent; error %v", err)
	}
}
