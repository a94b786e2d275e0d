package net

// This file moves the TCP listeners of a copy under trial to free ports, and reports them: see protocol.EnvTrial.

import (
	"context"
	"internal/distgear/protocol"
	"os"
	"runtime"
	"sync"
	"syscall"
)

var dgTrial struct {
	socket int // 0 unless the copy is under trial; set before the program begins

	mu   sync.Mutex
	idle map[int]protocol.Writer // by descriptor, the texts of the listeners at which the program has yet to accept
}

func init() {
	if dgTrial.socket = runtime.DGNumberSetting(protocol.EnvTrial); dgTrial.socket != 0 {
		syscall.CloseOnExec(dgTrial.socket)
		dgTrial.idle = map[int]protocol.Writer{}
	}
}

// dgListen is listenStreamNative. With a held socket, which is otherwise -1, it uses that in place of a new one.
func (fd *netFD) dgListen(ctx context.Context, laddr sockaddr, held, backlog int, control func(context.Context, string, string, syscall.RawConn) error) (err error) {
	asked, isTCP := laddr.(*TCPAddr)
	isTried := dgTrial.socket != 0 && isTCP && asked != nil
	if isTried && asked.Port != 0 {
		laddr = fd.dgFreeAddress(asked)
	}

	if held >= 0 {
		err = fd.dgListenWith(held)
	} else {
		err = fd.listenStreamNative(ctx, laddr, backlog, control)
	}
	if err != nil || !isTried {
		return err
	}

	var texts protocol.Writer
	texts.Text(fd.net)
	texts.Text(asked.String())
	texts.Text(fd.laddr.String())

	// A program may tell its clients the address of its listener, and they must come through the front.
	if asked.Port != 0 {
		known := *asked
		if known.isWildcard() {
			if known.IP = IPv6unspecified; fd.family == syscall.AF_INET {
				known.IP = IPv4zero
			}
		}
		fd.laddr = &known
	}

	dgTrial.mu.Lock()
	defer dgTrial.mu.Unlock()
	dgTrial.idle[fd.pfd.Sysfd] = texts
	return os.NewSyscallError("reporting the listener to the launcher", dgReportListener(protocol.TrialListens, texts))
}

// dgFreeAddress returns what the copy binds in place of an address. Only the front has to reach it.
func (fd *netFD) dgFreeAddress(asked *TCPAddr) *TCPAddr {
	switch {
	case !asked.isWildcard():
		return &TCPAddr{IP: asked.IP, Zone: asked.Zone}
	case fd.net == "tcp6":
		return &TCPAddr{IP: IPv6loopback}
	}
	return &TCPAddr{IP: IPv4(127, 0, 0, 1)}
}

// dgBeforeAccepting reports the first wait for a client at a listener.
func (fd *netFD) dgBeforeAccepting() {
	if dgTrial.socket == 0 {
		return
	}

	kind := byte(protocol.TrialAccepts)
	if runtime.DGAwaitsJoin.Load() {
		kind = protocol.TrialAcceptsEarly
	}

	// This does nothing for a closed listener, whose descriptor may be another's by now.
	_ = fd.pfd.RawControl(func(descriptor uintptr) {
		dgTrial.mu.Lock()
		defer dgTrial.mu.Unlock()
		if texts, isIdle := dgTrial.idle[int(descriptor)]; isIdle {
			delete(dgTrial.idle, int(descriptor))
			_ = dgReportListener(kind, texts) // without a launcher, the copy is about to end
		}
	})
}

// dgReportListener waits for the launcher's answer, since the program may dial its own address next. dgTrial.mu is held.
func dgReportListener(kind byte, texts protocol.Writer) error {
	if err := dgSend(dgTrial.socket, append([]byte{kind}, texts...), nil); err != nil {
		return err
	}
	for {
		if _, err := syscall.Read(dgTrial.socket, make([]byte, 1)); err != syscall.EINTR {
			return err
		}
	}
}
