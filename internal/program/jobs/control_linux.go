package jobs

// This file has both ends of the keeper's socket. A connection carries one request and its reply, as JSON. Only the
// job's user can connect, because only that user can enter the folder.

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

// replyTimeout limits the wait for a keeper, which may have been stopped by a signal.
const replyTimeout = 3 * time.Second

type reply struct {
	Condition

	Error string `json:"error,omitempty"`
}

// withSocket calls use with the address of the socket. Its plain path may be longer than an address can be.
func (f folder) withSocket(use func(*net.UnixAddr) error) error {
	dir, err := os.Open(string(f))
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // only read
	return use(&net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), controlFile)})
}

// serveControl answers requests until the process exits.
func (f folder) serveControl(answer func(request) reply) error {
	return f.withSocket(func(address *net.UnixAddr) error {
		listener, err := net.ListenUnix("unix", address)
		if err != nil {
			return fmt.Errorf("cannot make a socket in %s: %w; %s names another directory", f, errors.Unwrap(err), EnvFolder)
		}

		go func() {
			for {
				conn, err := listener.Accept()
				if err != nil { // the process has run out of descriptors, which may pass
					time.Sleep(retryEvery)
					continue
				}
				go func() {
					defer conn.Close()
					if r := (request{}); json.NewDecoder(conn).Decode(&r) == nil {
						_ = json.NewEncoder(conn).Encode(answer(r)) // the clerk has gone
					}
				}()
			}
		}()
		return nil
	})
}

// askKeeper returns the keeper's reply. The error is os.ErrNotExist if the keeper has not begun to listen.
func (f folder) askKeeper(r request) (got reply, err error) {
	err = f.withSocket(func(address *net.UnixAddr) error {
		conn, err := net.DialUnix("unix", nil, address)
		if err != nil {
			return err
		}
		defer conn.Close()

		if r.Op != opAdd { // which takes as long as the hosts do
			_ = conn.SetDeadline(time.Now().Add(replyTimeout))
		}
		if err := json.NewEncoder(conn).Encode(r); err != nil {
			return err
		}
		return json.NewDecoder(conn).Decode(&got)
	})

	switch here, _ := os.Hostname(); {
	case errors.Is(err, os.ErrNotExist):
		return got, fmt.Errorf("the job is only starting: its socket %w", os.ErrNotExist)
	case err != nil:
		return got, fmt.Errorf("the job's process on %s does not respond", here)
	case got.Error != "":
		return got, errors.New(got.Error)
	}
	return got, nil
}
