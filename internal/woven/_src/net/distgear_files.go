package net

// A Unix socket with a path is a file, so a member that does not share home's files makes it at home.

import (
	"context"
	"internal/distgear/member"
	"syscall"
)

func unixSocket(ctx context.Context, net string, laddr, raddr sockaddr, mode string, control func(context.Context, string, string, syscall.RawConn) error) (fd *netFD, err error) {
	if !dgIsOfHome(laddr) && !dgIsOfHome(raddr) {
		return unixSocketNative(ctx, net, laddr, raddr, mode, control)
	}
	member.AtHome(func() { fd, err = unixSocketNative(ctx, net, laddr, raddr, mode, control) })
	return fd, err
}

func dgIsOfHome(address sockaddr) bool {
	a, _ := address.(*UnixAddr)
	return a != nil && a.Name != "" && a.Name[0] != '@' && a.Name[0] != 0 && member.MeansHomesFile(a.Name)
}
