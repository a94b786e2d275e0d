package cloud

import (
	"errors"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// A line is a file descriptor from which items arrive, and to which they return after a delay.
type line[T any] struct {
	fd      int
	receive func() (item T, ok bool, err error) // called when fd is readable
	release func(T) error
}

// delay holds each item for d, until stop is called. stop closes the descriptor.
func (l line[T]) delay(d time.Duration) (stop func() error) {
	var stopPipe [2]int
	if err := unix.Pipe2(stopPipe[:], unix.O_CLOEXEC); err != nil {
		return func() error { return errors.Join(err, unix.Close(l.fd)) }
	}

	result := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, because serve changes the thread's scheduling
		err := l.serve(d, stopPipe[0])
		result <- errors.Join(err, unix.Close(l.fd), unix.Close(stopPipe[0]))
	}()
	return func() error {
		closeErr := unix.Close(stopPipe[1])
		return errors.Join(closeErr, <-result)
	}
}

// serve releases each item d after its arrival, and returns when the descriptor stop is closed.
func (l line[T]) serve(d time.Duration, stop int) error {
	// Go's timers are late by up to a millisecond, so the thread waits in the kernel. With a real-time
	// priority it also wakes on time while the command keeps all processors busy.
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0); err != nil {
		return err
	}

	type held struct {
		item T
		due  time.Time
	}
	var queue []held
	for {
		for len(queue) > 0 && !time.Now().Before(queue[0].due) {
			if err := l.release(queue[0].item); err != nil {
				return err
			}
			queue = queue[1:]
		}

		var timeout *unix.Timespec
		if len(queue) > 0 {
			timeout = new(unix.NsecToTimespec(max(0, time.Until(queue[0].due).Nanoseconds())))
		}
		events := []unix.PollFd{{Fd: int32(l.fd), Events: unix.POLLIN}, {Fd: int32(stop), Events: unix.POLLIN}}
		_, err := unix.Ppoll(events, timeout, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return err
		case events[1].Revents != 0:
			return nil
		case events[0].Revents&unix.POLLIN == 0:
			continue
		}

		item, ok, err := l.receive()
		if err != nil {
			return err
		}
		if ok {
			queue = append(queue, held{item, time.Now().Add(d)})
		}
	}
}
