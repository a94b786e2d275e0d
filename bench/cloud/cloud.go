// Package cloud runs a command as if on a cloud's disks and across its zones: each sync of a file
// and each packet on 127.0.0.1 takes a fixed time. It needs Linux, root and the command ip.
//
//	err := cloud.Run(exec.Command("etcd"), cloud.Conditions{Sync: 2 * time.Millisecond, RoundTrip: time.Millisecond})
//
// The delays come from below the system calls, so they apply to programs in any language, and to all
// of their descendants. The command has a network of its own, and cannot reach any other host.
package cloud

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Nearby is an address whose traffic is not delayed.
const Nearby = "127.0.0.2"

// Conditions are the delays that a command meets.
type Conditions struct {
	Sync      time.Duration // added to each sync of a file; concurrent syncs do not wait for each other
	RoundTrip time.Duration // each packet takes half of it
}

// Run starts cmd under the conditions, and waits for it to exit.
func Run(cmd *exec.Cmd, c Conditions) error {
	result := make(chan error)
	go func() {
		// The network and the filter belong to this thread and its children. It stays locked, so
		// that it ends with the goroutine and runs no other.
		runtime.LockOSThread()
		result <- runFromThisThread(cmd, c)
	}()
	return <-result
}

func runFromThisThread(cmd *exec.Cmd, c Conditions) (err error) {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("cloud: creating a network namespace, which needs root: %w", err)
	}

	link, err := openLink()
	if err != nil {
		return fmt.Errorf("cloud: %w", err)
	}
	stopLink := link.delay(c.RoundTrip / 2)
	defer func() { err = errors.Join(err, stopLink()) }()

	syncs, err := interceptSyncs()
	if err != nil {
		return fmt.Errorf("cloud: %w", err)
	}
	stopSyncs := syncs.delay(c.Sync)
	defer func() { err = errors.Join(err, stopSyncs()) }()

	return cmd.Run()
}
