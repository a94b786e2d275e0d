package front

// These tests play a front of release c4887930, which has package tls on a bare socket, and neither IDs nor frames.

import (
	"crypto/tls"
	"net"
	"net/netip"
	"testing"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// expectHonestEnds checks the ends that an old front sends and reads. connect returns its link and the socket at the far side.
func expectHonestEnds(t *testing.T, connect func() (old *tls.Conn, peer *net.TCPConn)) {
	old, peer := connect()
	expectCarried(t, old, peer)
	must(0, old.CloseWrite())
	expectEnd(t, peer)
	expectCarried(t, peer, old)
	peer.Close()
	expectEnd(t, old)

	old, peer = connect()
	must(0, peer.CloseWrite())
	expectEnd(t, old)
	expectCarried(t, old, peer)
	old.Close()
	expectEnd(t, peer)

	// The kernel closes the socket of a killed front cleanly.
	old, peer = connect()
	old.NetConn().Close()
	expectReset(t, peer)

	old, peer = connect()
	expectCarried(t, old, peer)
	abort(peer)
	expectReset(t, old)
}

func TestLink_ServesAnOldStandby(t *testing.T) {
	t.Parallel()
	active := newCopy(t, Config{})
	active.listen("tcp", anyPort, protocol.Listener{})
	active.serve()

	expectHonestEnds(t, func() (*tls.Conn, *net.TCPConn) {
		a, request := anyArrival(), protocol.Writer{requestConnection}
		writeListeners(&request, a.listeners)
		request.Uint(uint64(a.index))
		request.Text(a.remote)
		request.Text(a.local)

		old := limit(t, must(direct.Dial(t.Context(), &doorOf(t, active.offer).offer)))
		must(0, writeFrame(old, request))
		if verdict := must(readFrame(old)).Byte(); verdict != verdictTaken {
			t.Fatalf("the verdict is %d", verdict)
		}
		server, _ := active.accept()
		return old.(*tls.Conn), server.(*net.TCPConn)
	})
}

func TestLink_ForwardsToAnOldDoor(t *testing.T) {
	t.Parallel()
	door, greeter := must(new(net.ListenConfig).Listen(t.Context(), "tcp", anyPort)), must(direct.NewGreeter(true))
	defer door.Close()
	greeter.Offer.Address = netip.MustParseAddrPort(door.Addr().String())

	standby := newCopy(t, Config{})
	address := standby.listen("tcp", anyPort, protocol.Listener{})
	standby.hear(greeter.Offer.Bytes(), nil)

	expectHonestEnds(t, func() (*tls.Conn, *net.TCPConn) {
		client := dial(t, "tcp", address)
		for {
			old, err := greeter.Greet(t.Context(), must(door.Accept()))
			if err != nil {
				continue // a check that has waited too long
			}
			if request, _ := readFrame(limit(t, old)); request != nil && request.Byte() == requestConnection {
				must(0, writeFrame(old, []byte{verdictTaken}))
				return old.(*tls.Conn), client.(*net.TCPConn)
			}
			old.Close()
		}
	})
}
