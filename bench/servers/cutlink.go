package main

import (
	"fmt"
	"io"
	"net"
	"sync"
)

// A hubLink forwards one copy's connections to the hub, until the command ends. While it is cut, bytes wait and
// nothing is closed, so the copy notices nothing but silence. Its clients and the other copies still reach it.
type hubLink struct {
	address string
	cut     sync.RWMutex // locked while the link is cut
}

func openHubLink() (*hubLink, error) {
	listener, err := net.Listen("tcp", bridgeHost+":0")
	if err != nil {
		return nil, err
	}

	l := &hubLink{address: listener.Addr().String()}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", fmt.Sprint(bridgeHost, ":", hubPort))
			if err != nil {
				near.Close()
				continue
			}
			go l.forward(near, far)
			go l.forward(far, near)
		}
	}()
	return l, nil
}

func (l *hubLink) forward(from io.Reader, to io.WriteCloser) {
	defer to.Close()
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		l.cut.RLock()
		to.Write(buffer[:n]) // the other direction notices the end
		l.cut.RUnlock()
		if err != nil {
			return
		}
	}
}
