//go:build !linux

package geartest

import (
	"errors"
	"testing"
)

// A lan is a network of namespaces, which only Linux has.
type lan struct{}

func (*lan) String() string { return "" }

// A lanHost is a host's namespace and address.
type lanHost struct{ namespace, addr string }

func newLAN(testing.TB) (*lan, error) { return nil, errors.New("no network namespaces here") }

func (*lan) addHost(int) (lanHost, error)     { panic("no lan") } // newLAN made none
func (*lan) setConnected(lanHost, bool) error { panic("no lan") }
