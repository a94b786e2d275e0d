package rawsocket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

// connect returns both ends of a TCP connection, the first of them wrapped.
func connect(t *testing.T) (wrapped net.Conn, plain *net.TCPConn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	near, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	far, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return Wrap(near), far.(*net.TCPConn)
}

func TestWrap_CarriesMoreThanTheSocketHolds(t *testing.T) {
	wrapped, plain := connect(t)
	sent := bytes.Repeat([]byte("0123456789abc"), 1<<20)

	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	goroutines.Go(func() {
		defer plain.Close()
		if _, err := io.CopyN(plain, plain, int64(len(sent))); err != nil {
			t.Error(err)
		}
	})
	goroutines.Go(func() {
		if n, err := wrapped.Write(sent); n != len(sent) || err != nil {
			t.Errorf("Write has taken %d of %d bytes: %v", n, len(sent), err)
		}
	})

	if got, err := io.ReadAll(wrapped); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d bytes have come back, which are not the %d that were sent: %v", len(got), len(sent), err)
	}
}

func TestWrap_ReportsDeadlinesAndClose(t *testing.T) {
	wrapped, _ := connect(t)
	if err := wrapped.SetDeadline(time.Now().Add(10 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}

	buffer := make([]byte, 1<<20)
	var err error
	for err == nil { // the other end reads nothing
		_, err = wrapped.Write(buffer)
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Write after the deadline: %v", err)
	}
	if _, err := wrapped.Read(buffer); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read after the deadline: %v", err)
	}

	wrapped.Close()
	if _, err := wrapped.Read(buffer); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Read after Close: %v", err)
	}
}

func TestWrap_ReportsAReset(t *testing.T) {
	wrapped, plain := connect(t)
	if err := errors.Join(plain.SetLinger(0), plain.Close()); err != nil {
		t.Fatal(err)
	}

	var failure *net.OpError
	if _, err := wrapped.Read(make([]byte, 1)); !errors.As(err, &failure) || failure.Op != "read" {
		t.Errorf("Read: %v", err)
	}
	if n, err := wrapped.Write([]byte("a")); n != 0 || !errors.As(err, &failure) || failure.Op != "write" {
		t.Errorf("Write has taken %d bytes: %v", n, err)
	}
}
