package net

// This file shares the stream listeners of a copy with its launcher, if the state has one active copy.
//
// The launcher accepts while this copy is not the active one. While it is, the program accepts from two sources: the
// kernel's queue, and a chute on which the launcher passes the connections that it has held or that were forwarded.

import (
	"context"
	"internal/distgear/copies"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/poll"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"
)

// A dgChute is the copy's end of the chute of one listener: see protocol.ControlListener.
type dgChute struct {
	mu          sync.Mutex
	fd          int  // -1 once it is closed
	kernelFirst bool // the sources take turns, so that neither starves
	packet      []byte
}

var dgListeners struct {
	sync.Mutex
	chutes  map[*netFD]*dgChute
	held    []dgHeldSocket
	areLeft bool // to the launcher
}

// A dgHeldSocket is a listening socket that the launcher has kept open.
type dgHeldSocket struct {
	requested string
	fd        int
}

// dgControl returns the socket that leads to the launcher, or 0.
func dgControl() int {
	if !runtime.DGHasOneActive {
		return 0
	}
	return runtime.DGNumberSetting(protocol.EnvControl)
}

func (fd *netFD) listenStream(ctx context.Context, laddr sockaddr, backlog int, control func(context.Context, string, string, syscall.RawConn) error) error {
	defer fd.dgNoteEarlyListener()
	if dgControl() == 0 {
		return fd.dgListen(ctx, laddr, -1, backlog, control)
	}

	// Only its code tells one request for any free port from another.
	requested := fd.net + " " + laddr.String()
	if tcp, isTCP := laddr.(*TCPAddr); isTCP && tcp.Port == 0 {
		functions, _ := runtime.DGDescribeCallers()
		requested += " " + lite.Decimal(int(functions>>1))
	}

	if err := fd.dgListen(ctx, laddr, dgTakeHeldSocket(requested), backlog, control); err != nil {
		return err
	}
	return fd.dgShareListener(requested)
}

func fileListener(f *os.File) (Listener, error) {
	l, err := fileListenerNative(f)
	if err == nil {
		dgNoteEarlyAddress(l.Addr())
	}
	if err != nil || dgControl() == 0 {
		return l, err
	}

	switch l := l.(type) {
	case *TCPListener:
		err = l.fd.dgShareListener("")
	case *UnixListener:
		err = l.fd.dgShareListener("")
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// filePacketConn reports an inherited socket, as from a service manager.
func filePacketConn(f *os.File) (PacketConn, error) {
	c, err := filePacketConnNative(f)
	if err == nil && dgControl() != 0 {
		if laddr, ok := c.LocalAddr().(sockaddr); ok {
			dgBeforeListeningForDatagrams(laddr.Network(), laddr)
		}
	}
	return c, err
}

// dgTakeHeldSocket returns the launcher's socket for an address, or -1.
func dgTakeHeldSocket(requested string) int {
	dgListeners.Lock()
	defer dgListeners.Unlock()

	for packet := make([]byte, protocol.MaxControl); ; {
		r, fd, err := dgReceive(dgControl(), packet)
		if err != nil {
			break
		}
		if r.Byte() == protocol.ControlHeld {
			dgListeners.held = append(dgListeners.held, dgHeldSocket{r.Text(), fd})
		}
	}

	for i, held := range dgListeners.held {
		if held.requested == requested {
			dgListeners.held = append(dgListeners.held[:i], dgListeners.held[i+1:]...)
			return held.fd
		}
	}
	return -1
}

// dgListenWith replaces a new socket by one that listens already.
func (fd *netFD) dgListenWith(held int) error {
	defer syscall.Close(held)
	if err := syscall.Dup3(held, fd.pfd.Sysfd, syscall.O_CLOEXEC); err != nil {
		return os.NewSyscallError("dup3", err)
	}
	if err := fd.init(); err != nil {
		return err
	}

	bound, _ := syscall.Getsockname(fd.pfd.Sysfd)
	fd.setAddr(fd.addrFunc()(bound), nil)
	return nil
}

// dgShareListener gives the launcher a duplicate of a listener, and the other end of a new chute.
func (fd *netFD) dgShareListener(requested string) error {
	if fd.sotype != syscall.SOCK_STREAM {
		copies.WarnOfUnforwarded(fd.net, fd.laddr.String())
		return nil
	}

	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socketpair", err)
	}
	defer syscall.Close(ends[1])

	l := protocol.Listener{IsUnix: fd.family == syscall.AF_UNIX, Requested: requested, Address: fd.laddr.String(), IsLate: !runtime.DGAwaitsJoin.Load()}
	l.Functions, l.Goroutine = runtime.DGDescribeCallers()
	packet := protocol.Writer{protocol.ControlListener}
	packet.Listener(l)

	dgListeners.Lock()
	defer dgListeners.Unlock()
	if err = fd.pfd.DGWakeReadersWith(ends[0]); err == nil {
		err = dgSend(dgControl(), packet, syscall.UnixRights(fd.pfd.Sysfd, ends[1]))
	}
	if err != nil {
		syscall.Close(ends[0])
		return os.NewSyscallError("sharing the listener with the launcher", err)
	}

	if dgListeners.chutes == nil {
		dgListeners.chutes = map[*netFD]*dgChute{}
	}
	dgListeners.chutes[fd] = &dgChute{fd: ends[0], packet: make([]byte, protocol.MaxControl)}
	return nil
}

func dgSend(socket int, packet, rights []byte) error {
	for {
		if err := syscall.Sendmsg(socket, packet, rights, nil, syscall.MSG_NOSIGNAL); err != syscall.EINTR {
			return err
		}
	}
}

// dgReceive takes a packet with one descriptor, without waiting. Its error is EAGAIN if none waits, and EMFILE if the
// packet has come without a descriptor, as when the process has no room for one.
func dgReceive(socket int, packet []byte) (r protocol.Reader, fd int, err error) {
	rights := make([]byte, syscall.CmsgSpace(4))
	n, rightsSize, _, _, err := syscall.Recvmsg(socket, packet, rights, syscall.MSG_DONTWAIT|syscall.MSG_CMSG_CLOEXEC)
	if err != nil || n == 0 {
		return r, -1, syscall.EAGAIN
	}

	r.Rest = packet[:n]
	if messages, _ := syscall.ParseSocketControlMessage(rights[:rightsSize]); len(messages) == 1 {
		if fds, _ := syscall.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return r, fds[0], nil
		}
	}
	return r, -1, syscall.EMFILE
}

// dgAccept is acceptNative, also for a listener with a chute.
func (fd *netFD) dgAccept() (accepted *netFD, err error) {
	var chute *dgChute
	if runtime.DGHasOneActive {
		dgListeners.Lock()
		chute = dgListeners.chutes[fd]
		dgListeners.Unlock()
	}
	if chute == nil {
		fd.dgBeforeAccepting()
		return fd.acceptNative()
	}

	copies.AwaitRole()
	fd.dgBeforeAccepting()
	waitErr := fd.pfd.RawRead(func(uintptr) bool {
		accepted, err = chute.acceptFromEither(fd)
		return err != syscall.EAGAIN
	})
	if waitErr != nil {
		return nil, waitErr
	}
	return accepted, wrapSyscallError("accept4", err)
}

// acceptFromEither does not wait.
func (c *dgChute) acceptFromEither(listener *netFD) (accepted *netFD, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for range 2 {
		if c.kernelFirst = !c.kernelFirst; c.kernelFirst {
			accepted, err = listener.dgAcceptFromKernel()
		} else {
			accepted, err = c.accept(listener)
		}
		if err != syscall.EAGAIN {
			break
		}
	}
	return accepted, err
}

func (fd *netFD) dgAcceptFromKernel() (*netFD, error) {
	for {
		socket, remote, err := poll.Accept4Func(fd.pfd.Sysfd, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		if err == nil {
			local, _ := syscall.Getsockname(socket)
			return fd.dgNewConnection(socket, fd.addrFunc()(local), fd.addrFunc()(remote))
		}
		if err == syscall.EINVAL && runtime.DGIsDraining() {
			return nil, syscall.EAGAIN // the listener is the launcher's alone, and the chute may still have clients
		}
		if err != syscall.EINTR && err != syscall.ECONNABORTED {
			return nil, err
		}
	}
}

// accept drops a connection without addresses. Its socket would say that the client is on this machine.
func (c *dgChute) accept(listener *netFD) (*netFD, error) {
	for {
		r, socket, err := dgReceive(c.fd, c.packet)
		if r.Byte() == protocol.ChuteStandbyStops {
			dgNoteStoppingStandby(r.Uint())
			continue
		}
		if err != nil {
			return nil, err
		}

		remote, local := listener.dgParseAddress(r.Text()), listener.dgParseAddress(r.Text())
		serial, standby := r.Uint(), r.Uint()
		if r.Failed || remote == nil || local == nil {
			syscall.Close(socket)
			continue
		}

		accepted, err := listener.dgNewConnection(socket, local, remote)
		if err == nil && serial != 0 {
			accepted.dgNoteForwarded(serial, standby)
		}
		return accepted, err
	}
}

func (fd *netFD) dgParseAddress(text string) Addr {
	if fd.family == syscall.AF_UNIX {
		return &UnixAddr{Name: text, Net: "unix"}
	}
	address, err := netip.ParseAddrPort(text)
	if err != nil {
		return nil
	}

	// A socket of IPv6 shows a client of IPv4 in the long form.
	parsed := TCPAddrFromAddrPort(address)
	if fd.family == syscall.AF_INET6 {
		parsed.IP = parsed.IP.To16()
	}
	return parsed
}

func (fd *netFD) dgNewConnection(socket int, local, remote Addr) (*netFD, error) {
	accepted := &netFD{
		pfd:    poll.FD{Sysfd: socket, IsStream: true, ZeroReadIsEOF: true},
		family: fd.family, sotype: fd.sotype, net: fd.net,
	}
	if err := accepted.init(); err != nil {
		accepted.Close()
		return nil, err
	}
	accepted.setAddr(local, remote)
	return accepted, nil
}

// dgBeforeClosingListener returns when the launcher has closed its duplicate, since the program may bind the address
// again at once. The launcher keeps a listener that was left to it.
func (fd *netFD) dgBeforeClosingListener() {
	if !runtime.DGHasOneActive {
		return
	}

	dgListeners.Lock()
	chute, isLeft := dgListeners.chutes[fd], dgListeners.areLeft
	delete(dgListeners.chutes, fd)
	dgListeners.Unlock()
	if chute == nil {
		return
	}

	chute.mu.Lock()
	defer chute.mu.Unlock()
	for waits := !isLeft && dgSend(chute.fd, []byte{0}, nil) == nil; waits; {
		n, err := syscall.Read(chute.fd, chute.packet) // the kernel closes the connections that this skips
		waits = n > 0 || err == syscall.EINTR
	}
	syscall.Close(chute.fd)
	chute.fd = -1
}

// dgLeaveListenersToLauncher makes the launcher hold all further connections for the successor of this copy. The
// program still accepts those that are in a chute already.
func dgLeaveListenersToLauncher() {
	if dgControl() == 0 {
		return
	}

	dgListeners.Lock()
	dgListeners.areLeft = true
	for _, chute := range dgListeners.chutes {
		syscall.Shutdown(chute.fd, syscall.SHUT_RD)
	}
	dgListeners.Unlock()
	copies.BeginDrain()
}

// dgBeforeListeningForDatagrams reports a socket that may be a server's. One without a port is a client's.
func dgBeforeListeningForDatagrams(network string, laddr sockaddr) {
	if udp, isUDP := laddr.(*UDPAddr); dgControl() != 0 && (!isUDP || udp != nil && udp.Port != 0) {
		copies.WarnOfUnforwarded(network, laddr.String())
	}
}
