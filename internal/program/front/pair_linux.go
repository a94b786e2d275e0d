package front

// This file makes the connections between the active copy's front and its server.

import (
	"context"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A pairMaker makes both ends of connections. A socket pair would be cheaper than TCP, but the options that servers set
// on their connections would fail.
type pairMaker struct {
	mu       sync.Mutex
	listener *net.TCPListener // nil before its first use
}

// make returns the front's end of a new connection, and the server's.
//
// The server's end is reset when the server dies, because the kernel would close it as cleanly as the program does.
// Package net lifts that when the program ends the connection itself.
func (p *pairMaker) make(ctx context.Context, isUnix bool) (near, serversEnd *socket, err error) {
	var a, b stream
	if isUnix {
		a, b, err = makeUnixPair()
	} else {
		a, b, err = p.makeTCPPair(ctx)
	}
	if err != nil {
		return nil, nil, err
	}

	near, serversEnd = newSocket(a), newSocket(b)
	if !isUnix {
		// A close and a half-close send the same end. With this option, a reset follows that of a close as soon as all
		// has been delivered. Without it, the keep-alive of near finds the difference after a minute.
		serversEnd.control(func(fd int) { _ = syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_LINGER2, -1) })
	}
	return near, serversEnd, nil
}

// makeTCPPair returns an end with Go's default keep-alive, and one without any.
func (p *pairMaker) makeTCPPair(ctx context.Context) (a, b stream, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		if p.listener, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err != nil {
			return nil, nil, err
		}
	}

	dialled, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", p.listener.Addr().String())
	if err != nil {
		return nil, nil, err
	}
	for _ = p.listener.SetDeadline(time.Now().Add(doorPatience)); ; {
		accepted, err := p.listener.AcceptTCP()
		if err != nil {
			dialled.Close()
			return nil, nil, err
		}
		if accepted.RemoteAddr().String() == dialled.LocalAddr().String() {
			return accepted, dialled.(stream), nil
		}
		accepted.Close() // another process has found the port
	}
}

func makeUnixPair() (a, b stream, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}

	first, err := adoptSocket(fds[0])
	if err != nil {
		_ = syscall.Close(fds[1])
		return nil, nil, err
	}
	second, err := adoptSocket(fds[1])
	if err != nil {
		first.Close()
		return nil, nil, err
	}
	return first.(stream), second.(stream), nil
}

func (p *pairMaker) close() {
	if p.listener != nil {
		_ = p.listener.Close()
	}
}
