package direct

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// A Place says where a launcher takes the connections of others.
type Place struct {
	// Listen is the address of its listener, and Announce the one that the others dial. Either may lack its host or its
	// port. By default the listener has a free port of Local, and that is announced.
	Listen, Announce string
	Local            netip.Addr
}

// IsChosen reports whether the user has given an address.
func (p Place) IsChosen() bool { return p.Listen != "" || p.Announce != "" }

// Open returns the listener.
func (p Place) Open(ctx context.Context) (net.Listener, error) {
	host, port := splitAddress(p.Listen)
	_, announcedPort := splitAddress(p.Announce)
	if !p.IsChosen() {
		host = p.Local.String()
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, cmp.Or(port, announcedPort, "0")))
}

// Announced returns the address that the others dial to reach the result of Open.
func (p Place) Announced(ctx context.Context, listener net.Listener) (netip.AddrPort, error) {
	host, port := splitAddress(p.Announce)
	announced, err := chooseAnnounced(ctx, listener.Addr().(*net.TCPAddr).AddrPort(), p.Local, host, port)
	if err != nil {
		err = fmt.Errorf("DISTGEAR_ANNOUNCE is %.100q: %w; want an address such as 10.0.0.5 or 10.0.0.5:7946", p.Announce, err)
	}
	return announced, err
}

// splitAddress also takes a bare host, and a bare port.
func splitAddress(address string) (host, port string) {
	if host, port, err := net.SplitHostPort(address); err == nil {
		return host, port
	}
	if _, err := strconv.Atoi(address); err == nil {
		return "", address
	}
	return strings.Trim(address, "[]"), ""
}

func chooseAnnounced(ctx context.Context, bound netip.AddrPort, local netip.Addr, host, port string) (netip.AddrPort, error) {
	number, err := strconv.ParseUint(cmp.Or(port, strconv.Itoa(int(bound.Port()))), 10, 16)
	if err != nil || number == 0 {
		return netip.AddrPort{}, errors.New("it has no valid port")
	}

	address := bound.Addr()
	if host != "" {
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			return netip.AddrPort{}, err
		}
		address = found[0]
	}
	if address = address.Unmap(); address.IsUnspecified() {
		address = local
	}
	return netip.AddrPortFrom(address, uint16(number)), nil
}
