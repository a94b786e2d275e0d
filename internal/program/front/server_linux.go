package front

// This file talks to the server, and keeps its listeners.

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A server is one process behind the front.
type server struct {
	control      *net.UnixConn
	whyNotLinked func() string
	gone         chan struct{} // closed when the front has read all its packets
}

// A listener is a listening socket of which the front has a descriptor. Front.mu guards its fields.
type listener struct {
	protocol.Listener

	// fd is not a file, because Go's poller would wake this process for each client of the active copy.
	fd        int
	accepting *os.File      // a duplicate of fd; nil unless the front accepts
	chute     *net.UnixConn // nil unless the present server has the socket too
}

// Attach takes over the front's end of the socket of protocol.EnvControl, for a server that is about to start. An earlier
// server must have exited. whyNotLinked returns why the server's answers would wait for its hub, or "".
func (f *Front) Attach(control *net.UnixConn, whyNotLinked func() string) {
	f.awaitServer()
	select {
	case <-f.handOver: // it was meant for that server
	default:
	}

	first := protocol.Writer{protocol.ControlCandidate}
	first.Candidate(protocol.Candidate{Label: f.config.Label[:min(len(f.config.Label), protocol.MaxCandidate/2)], Door: f.offer})
	_, _ = control.Write(first) // the socket is new, and its other end is open

	s := &server{control: control, whyNotLinked: whyNotLinked, gone: make(chan struct{})}
	f.update(func() {
		f.server = s
		for _, l := range f.listeners {
			f.offerToServer(l)
		}
	})
	f.goroutines.Go(func() { f.readServer(s) })
}

// awaitServer waits until the front has heard all that a server has said before its exit.
func (f *Front) awaitServer() {
	f.mu.Lock()
	s := f.server
	f.mu.Unlock()

	if s != nil {
		_ = s.control.CloseRead() // what has been sent stays readable
		<-s.gone
	}
}

// offerToServer lets the server use a socket in place of a new one. It leaves out one with a path, which the program
// removes before it listens. mu is held.
func (f *Front) offerToServer(l *listener) {
	if l.Requested != "" && (!l.IsUnix || strings.HasPrefix(l.Address, "@")) {
		packet := protocol.Writer{protocol.ControlHeld}
		packet.Text(l.Requested)
		_ = sendDescriptor(f.server.control, packet, l.fd) // the server then reports that the address is in use
	}
}

func sendDescriptor(to *net.UnixConn, packet []byte, fd int) error {
	return sendPacket(to, packet, syscall.UnixRights(fd))
}

// sendPacket does not wait. Its error is EAGAIN if the socket is full.
func sendPacket(to *net.UnixConn, packet, rights []byte) error {
	var sendErr error
	raw, err := to.SyscallConn()
	if err == nil {
		err = raw.Control(func(socket uintptr) {
			sendErr = syscall.Sendmsg(int(socket), packet, rights, nil, syscall.MSG_DONTWAIT|syscall.MSG_NOSIGNAL)
		})
	}
	return errors.Join(err, sendErr)
}

// receive returns the next packet and its descriptors, or nil at the end.
func receive(from *net.UnixConn) (packet []byte, fds []int) {
	packet, rights := make([]byte, protocol.MaxControl), make([]byte, syscall.CmsgSpace(2*4))
	n, rightsSize, _, _, err := from.ReadMsgUnix(packet, rights)
	if errors.Is(err, syscall.ECONNRESET) { // the peer has left packets unread; its own are still there
		n, rightsSize, _, _, err = from.ReadMsgUnix(packet, rights)
	}
	if err != nil || n == 0 {
		return nil, nil
	}

	if messages, _ := syscall.ParseSocketControlMessage(rights[:rightsSize]); len(messages) > 0 {
		fds, _ = syscall.ParseUnixRights(&messages[0])
	}
	return packet[:n], fds
}

func (f *Front) readServer(s *server) {
	defer close(s.gone)
	for packet, fds := receive(s.control); packet != nil; packet, fds = receive(s.control) {
		// This may come for each connection, and must not wake all that wait for an update.
		if r := (protocol.Reader{Rest: packet}); r.Byte() == protocol.ControlKeepAlive {
			f.passKeepAliveToStandby(r.Uint(), r.KeepAlive())
			continue
		}
		f.update(func() { f.handlePacket(packet, fds) })
	}

	f.update(func() {
		_ = s.control.Close()
		f.phase = 0
		for _, l := range f.listeners {
			l.closeChute()
		}
		if f.term != nil && f.term.isOwn {
			f.guessSuccessor()
		}
	})
}

// handlePacket is called with mu held.
func (f *Front) handlePacket(packet []byte, fds []int) {
	r := protocol.Reader{Rest: packet}
	var role protocol.Message
	switch kind := r.Byte(); {
	case kind == protocol.ControlPhase:
		f.phase = protocol.Phase(r.Byte())
	case kind == protocol.ControlRole && role.Parse(r.Rest):
		f.handleRole(&role)
	case kind == protocol.ControlListener && len(fds) == 2:
		f.addListener(r.Listener(), fds[0], fds[1])
	default:
		for _, fd := range fds {
			_ = syscall.Close(fd)
		}
		f.sayOnce("this copy does not forward the clients of one of its listeners, because its launcher has too many open files")
	}
}

func (f *Front) handleRole(m *protocol.Message) {
	if m.Write {
		select {
		case f.handOver <- struct{}{}:
		default:
		}
		return
	}

	doors := protocol.Reader{Rest: m.Body}
	f.beginTerm(bytes.Clone(doors.Bytes()))
	f.next = bytes.Clone(doors.Bytes())
	if f.isPassedOver = m.Needs == protocol.PassedOver; f.isPassedOver {
		f.sayOnce("this copy is not ready, because " + buildHasFailed)
	}
	if f.servingAtOnce = m.Count; m.Count > 0 {
		f.sayOnce("this copy is a standby, and " + waitForOtherMode)
	}
}

func (f *Front) addListener(description protocol.Listener, fd, chuteFD int) {
	l := &listener{Listener: description, fd: fd}
	chute, err := adoptSocket(chuteFD)
	if err != nil {
		_ = syscall.Close(fd)
		f.sayOnce(fmt.Sprintf("this copy does not forward the clients of %s: %v", l.Address, err))
		return
	}
	l.chute = chute.(*net.UnixConn)

	// The server has taken over a socket that the front has held, or has made a new one with its path.
	for _, old := range slices.Clone(f.listeners) {
		if old.chute == nil && old.IsUnix == l.IsUnix && old.Address == l.Address {
			f.takeBacklog(old)
			f.closeListener(old)
		}
	}
	f.listeners = append(f.listeners, l)

	f.goroutines.Go(func() {
		if packet, _ := receive(chute.(*net.UnixConn)); packet != nil {
			f.update(func() { f.closeListener(l) })
		}
	})
}

// adoptSocket closes fd in any case.
func adoptSocket(fd int) (net.Conn, error) {
	file := os.NewFile(uintptr(fd), "socket")
	defer file.Close() //nolint:errcheck // the connection has a copy
	return net.FileConn(file)
}

// closeListener closes the chute last, since that tells the server that the address is free. mu is held.
func (f *Front) closeListener(l *listener) {
	if i := slices.Index(f.listeners, l); i >= 0 {
		f.listeners = slices.Delete(f.listeners, i, i+1)
		f.setAccepting(l, false)
		_ = syscall.Close(l.fd)
		l.closeChute()
	}
}

func (l *listener) closeChute() {
	if l.chute != nil {
		_ = l.chute.Close()
		l.chute = nil
	}
}

// setAccepting is called with mu held.
func (f *Front) setAccepting(l *listener, accepts bool) {
	switch {
	case accepts == (l.accepting != nil):
	case accepts:
		fd, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(l.fd), syscall.F_DUPFD_CLOEXEC, 0)
		if errno != 0 {
			f.sayOnce(fmt.Sprintf("this copy cannot accept at %s: %v", l.Address, errno))
			return
		}
		file := os.NewFile(fd, "listener")
		l.accepting = file
		f.goroutines.Go(func() { f.acceptClients(l, file) })
	default:
		_ = l.accepting.Close() // it returns when the descriptor is closed
		l.accepting = nil
	}
}

// acceptClients returns when the file is closed.
func (f *Front) acceptClients(l *listener, file *os.File) {
	raw, err := file.SyscallConn()
	for err == nil {
		select {
		case f.slots <- struct{}{}:
		case <-f.closing:
			return
		}

		fd, acceptErr := -1, error(nil)
		err = raw.Read(func(socket uintptr) bool {
			fd, acceptErr = accept(int(socket))
			return !errors.Is(acceptErr, syscall.EAGAIN)
		})
		if err == nil && acceptErr == nil {
			f.mu.Lock()
			f.admit(l, fd, func() { <-f.slots })
			f.mu.Unlock()
			continue
		}

		if <-f.slots; err == nil {
			time.Sleep(retryPause) // as after too many open files
		}
	}
}

func accept(socket int) (fd int, err error) {
	for {
		fd, _, err = syscall.Accept4(socket, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		if !errors.Is(err, syscall.EINTR) && !errors.Is(err, syscall.ECONNABORTED) {
			return fd, err
		}
	}
}

// takeBacklog accepts the connections that the kernel has completed, and would reset with the socket. mu is held.
func (f *Front) takeBacklog(l *listener) {
	for range maxWaiting {
		fd, err := accept(l.fd)
		if err != nil {
			return
		}
		f.admit(l, fd, func() {})
	}
}

// borrowListeners opens the listeners that the server would open only as the active copy. mu is held.
func (f *Front) borrowListeners(t *term) {
	own := describe(f.listeners)
	for i, wanted := range t.listeners {
		network, address, _ := strings.Cut(wanted.Requested, " ")
		hasIt := slices.ContainsFunc(own, func(l protocol.Listener) bool { return haveSameFunctions(l, wanted) || haveSamePort(l, wanted) })
		if !wanted.IsLate || wanted.IsUnix || hasIt || !strings.HasSuffix(address, fmt.Sprint(":", portOf(wanted))) {
			continue
		}

		// On the machine of the active copy the port is taken, and the next active copy there will have another.
		err := errors.New("the active copy is on this machine")
		if t.offer.Address.Addr() != f.greeter.Offer.Address.Addr() {
			err = f.borrowListener(t.listeners[i], network, address)
		}
		if err != nil {
			f.sayOnce(fmt.Sprintf("the active copy has opened %s after its join, and this standby cannot take clients there: %v; "+
				"let the server listen before it joins, or send them to the copy whose probe responds to /active with 200", wanted.Address, err))
		}
	}
}

func (f *Front) borrowListener(description protocol.Listener, network, address string) error {
	opened, err := new(net.ListenConfig).Listen(f.life, network, address)
	if err != nil {
		return err
	}
	defer opened.Close()

	raw, err := opened.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	var fd uintptr
	var errno syscall.Errno
	if err := raw.Control(func(socket uintptr) {
		fd, _, errno = syscall.Syscall(syscall.SYS_FCNTL, socket, syscall.F_DUPFD_CLOEXEC, 0)
	}); err != nil {
		return err
	}
	if errno != 0 {
		return errno
	}

	l := &listener{Listener: description, fd: int(fd)}
	l.Address = opened.Addr().String()
	f.listeners = append(f.listeners, l)
	f.offerToServer(l)
	return nil
}

// describe is called with Front.mu held.
func describe(listeners []*listener) (descriptions []protocol.Listener) {
	for _, l := range listeners {
		descriptions = append(descriptions, l.Listener)
	}
	return descriptions
}

// ofServer returns the listeners that the present server has. mu is held.
func (f *Front) ofServer() []*listener {
	return slices.DeleteFunc(slices.Clone(f.listeners), func(l *listener) bool { return l.chute == nil })
}
