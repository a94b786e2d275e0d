package broker

import (
	"net"
	"net/netip"
)

// Position is where a connection lies in the network. Direct connections between nodes follow from
// it, so that they need no setting.
type Position struct {
	// Address is the local address from which the server is reached. For a server in this process it
	// is the address on which that listens, and invalid if that is every address.
	Address netip.Addr

	// Encrypted means that the connection, or the server in this process, uses TLS.
	Encrypted bool
}

// Position returns the position of the latest connection. It returns false if the server is reached
// through a tunnel or a proxy on this machine, or by a websocket: the operator has then chosen
// one way for all traffic.
func (c *Conn) Position() (Position, bool) {
	if c.dialer == nil {
		return c.serverPosition()
	}

	c.dialer.mu.Lock()
	conn, _ := c.dialer.handed.(*replayConn)
	c.dialer.mu.Unlock()
	if conn == nil {
		return Position{}, false
	}

	remote := addrPort(conn.RemoteAddr())
	tunnelled := remote.Addr().IsLoopback() && int(remote.Port()) != conn.serverPort
	encrypted := c.dialer.certs != nil || conn.opaque || c.dialer.clientTLS
	return Position{addrPort(conn.LocalAddr()).Addr().Unmap(), encrypted}, !tunnelled
}

// ServerAddress returns the address at which the latest connection reaches its server, or the zero value.
func (c *Conn) ServerAddress() netip.Addr {
	if c.dialer == nil {
		return netip.Addr{}
	}

	c.dialer.mu.Lock()
	defer c.dialer.mu.Unlock()
	if conn, _ := c.dialer.handed.(*replayConn); conn != nil {
		return addrPort(conn.RemoteAddr()).Addr().Unmap()
	}
	return netip.Addr{}
}

// position returns the position of the connections inside this process, and whether the server
// listens.
func (s *Server) position() (Position, bool) {
	listen := addrPort(s.nats.Addr())
	p := Position{Encrypted: s.encrypted}
	if address := listen.Addr().Unmap(); !address.IsUnspecified() {
		p.Address = address
	}
	return p, listen.IsValid()
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr)
	return tcp.AddrPort()
}
