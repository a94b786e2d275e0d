// Package dirsocket connects commands to a hub that listens on no port, through a Unix socket in the
// hub's directory.
//
//	ctx = broker.WithNetwork(ctx, dirsocket.New(dir, cluster, logger)) // the hub listens there
//
//	network, err := dirsocket.Find(ctx, dir) // a command connects there
//
// The socket is control/CLUSTER. Only its owner can enter the directory control, and that is the only
// access check: the same user can read and change all files of the hub anyway.
package dirsocket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// Address stands for the socket where a configuration needs a host and a port. It is never dialed or bound.
const Address = "localhost:1"

const controlDir = "control"

// maxSocketPath is the longest path that a socket's address can hold on all systems, in bytes.
const maxSocketPath = 100

// acceptPause is the pause after a failed accept, for example for lack of file descriptors.
const acceptPause = 100 * time.Millisecond

// A Network is a broker.Network whose only address is the socket of one directory.
type Network struct {
	control string // the directory of the socket
	cluster string
	log     *slog.Logger // nil for a network that only dials
}

// New returns the network on which the hub of a directory listens.
func New(dir, cluster string, log *slog.Logger) *Network {
	control := filepath.Join(dir, controlDir)
	if absolute, err := filepath.Abs(control); err == nil { // the program may change its working directory
		control = absolute
	}
	return &Network{control: control, cluster: cluster, log: log}
}

// Find returns the network of the process that listens in dir. The error says why there is none.
func Find(ctx context.Context, dir string) (*Network, error) {
	if _, err := os.Stat(filepath.Join(dir, broker.LockName)); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s is not a data directory of DistGear", dir)
	}

	sockets, err := os.ReadDir(filepath.Join(dir, controlDir))
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("%w; run this command as the user of the program", err)
	}
	for _, socket := range sockets {
		// A process that was killed leaves its socket behind.
		n := New(dir, socket.Name(), nil)
		if conn, err := n.DialContext(ctx, "", ""); err == nil {
			return n, conn.Close()
		}
	}
	return nil, fmt.Errorf("no program listens in %s: start the program, or serve the directory with `distgear hub --dir`, and use that hub's gateway", dir)
}

// Cluster returns the name of the hub's cluster.
func (n *Network) Cluster() string { return n.cluster }

// DialContext implements broker.Network.
func (n *Network) DialContext(ctx context.Context, _, _ string) (conn net.Conn, err error) {
	err = n.withSocketPath(func(path string) error {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", path)
		return err
	})
	return conn, err
}

// Listen implements broker.Network. The caller must hold the directory's lock. The address that
// Listen returns is empty, since no other node can join.
func (n *Network) Listen(_ string, connect func() (net.Conn, error)) (actual string, stop func()) {
	listener, err := n.bind()
	if err != nil {
		// Some file systems have no sockets. The program and its data are not affected.
		n.log.Warn("the distgear command cannot reach this process, because its directory takes no socket; to operate it, set Serve", "err", err)
		return "", func() {}
	}

	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			if client, err := listener.Accept(); err == nil {
				wg.Go(func() { forward(ctx, client, connect) })
				continue
			}
			select {
			case <-time.After(acceptPause):
			case <-ctx.Done():
			}
		}
	})

	return "", func() {
		cancel()
		_ = listener.Close()
		wg.Wait()
		_ = os.RemoveAll(n.control) // the next start removes what remains
	}
}

// bind creates the socket in a new directory, whose mode is therefore known.
func (n *Network) bind() (listener *net.UnixListener, err error) {
	if err := os.RemoveAll(n.control); err != nil {
		return nil, err
	}
	if err := os.Mkdir(n.control, 0o700); err != nil {
		return nil, err
	}

	err = n.withSocketPath(func(path string) error {
		listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
		return err
	})
	if err == nil {
		listener.SetUnlinkOnClose(false) // the path may be valid only within withSocketPath
	}
	return listener, err
}

// withSocketPath calls use with a path of the socket. On Linux it fits into a socket's address however deep the directory is.
func (n *Network) withSocketPath(use func(path string) error) error {
	path := filepath.Join(n.control, n.cluster)
	if len(path) <= maxSocketPath || runtime.GOOS != "linux" {
		return use(path)
	}

	control, err := os.Open(n.control)
	if err != nil {
		return err
	}
	defer func() { _ = control.Close() }() // nothing was written
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", control.Fd(), n.cluster))
}

// forward copies between a client and a new connection to the server, until either closes or ctx ends.
func forward(ctx context.Context, client net.Conn, connect func() (net.Conn, error)) {
	server, err := connect()
	if err != nil {
		_ = client.Close()
		return
	}

	closeBoth := func() {
		_ = client.Close()
		_ = server.Close()
	}
	defer context.AfterFunc(ctx, closeBoth)()

	var wg sync.WaitGroup
	for _, pair := range [][2]net.Conn{{client, server}, {server, client}} {
		wg.Go(func() {
			_, _ = io.Copy(pair[0], pair[1])
			closeBoth()
		})
	}
	wg.Wait()
}
