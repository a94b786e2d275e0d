package jobs

// A job's output is two plain files, so that its user can search them on the host. A third file has their order: a
// mark for each time that the other stream has begun to write. A mark is the position at that moment, so only one
// stream grows between two marks.

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// outputFiles returns the names of the streams, and last that of the order.
func outputFiles() []string { return []string{"stdout", "stderr", "order"} }

const (
	markSize    = 16      // bytes
	largestPipe = 1 << 20 // bytes; the most that Linux lets an ordinary user's pipe hold by default
	retryEvery  = time.Second
)

// logFiles are those of outputFiles.
type logFiles [streams + 1]*os.File

func openLog(f folder, mode int) (files logFiles, err error) {
	for i, name := range outputFiles() {
		if files[i], err = os.OpenFile(f.path(name), mode, 0); err != nil {
			files.close()
			return files, err
		}
	}
	return files, nil
}

func (files *logFiles) close() {
	for _, file := range files {
		_ = file.Close() // a writer has synced it
	}
}

// A logWriter stores what arrives in two pipes.
//
// The program does not get the files themselves. Most programs ignore the errors of their prints, and would exit with
// code 0 on a full disk. Behind a pipe they wait until there is room.
type logWriter struct {
	files            logFiles
	readers, writers [streams]*os.File
	copying          sync.WaitGroup

	failure atomic.Pointer[error] // of the write that is being repeated, or that was given up

	mu      sync.Mutex // held during a write and its repetitions
	written position
	last    stream
}

// newLogWriter begins to store the output. When ctx ends, it no longer waits for room.
func newLogWriter(ctx context.Context, f folder) (l *logWriter, err error) {
	l = &logWriter{}
	if l.files, err = openLog(f, os.O_WRONLY|os.O_APPEND); err != nil {
		return nil, err
	}
	for s := range streams {
		if l.readers[s], l.writers[s], err = os.Pipe(); err != nil {
			return nil, err
		}
		l.copying.Go(func() { l.copyPipe(ctx, s) })
	}
	return l, nil
}

func (l *logWriter) copyPipe(ctx context.Context, s stream) {
	pipe, buffer := l.readers[s], make([]byte, largestPipe)
	for {
		n, err := pipe.Read(buffer)
		if l.store(ctx, s, buffer[:n]); err != nil {
			break
		}
	}

	// The deadline of finish has ended the loop. All that the program wrote is in the pipe by now.
	if raw, err := pipe.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			n, _ := syscall.Read(int(fd), buffer) // an empty pipe is the only cause of an error
			l.store(ctx, s, buffer[:max(n, 0)])
		})
	}
}

func (l *logWriter) store(ctx context.Context, s stream, data []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(data) == 0 {
		return
	}

	if s != l.last {
		mark, _ := binary.Append(nil, binary.LittleEndian, l.written) // its size is fixed
		l.writeAll(ctx, l.files[streams], mark)
		l.last = s
	}
	l.written[s] += l.writeAll(ctx, l.files[s], data)
}

// writeAll repeats a write until it has succeeded or ctx ends. Once one was given up, nothing more is written, so that
// the output has no hole.
func (l *logWriter) writeAll(ctx context.Context, file io.Writer, data []byte) (written int64) {
	if l.failure.Load() != nil {
		return 0
	}
	for {
		n, err := file.Write(data[written:])
		if written += int64(n); err == nil {
			l.failure.Store(nil)
			return written
		}

		l.failure.Store(&err)
		select {
		case <-time.After(retryEvery):
		case <-ctx.Done():
			return written
		}
	}
}

// err returns why the output cannot be stored at present, or nil.
func (l *logWriter) err() error {
	if failure := l.failure.Load(); failure != nil {
		return describeLogFailure(*failure)
	}
	return nil
}

func describeLogFailure(err error) error {
	machine, _ := os.Hostname()
	return fmt.Errorf("%s cannot store the output: %w", machine, err)
}

// finish follows the end of the program. It returns the sizes of the output when that is on the disk, and an error if
// some of it is lost.
func (l *logWriter) finish() (position, error) {
	// The end of a pipe may never come, since the program may have left a child behind.
	for _, pipe := range l.readers {
		_ = pipe.SetReadDeadline(time.Now()) // a pipe has deadlines
	}
	l.copying.Wait()
	defer l.files.close()

	err := l.err()
	for _, file := range l.files {
		if syncErr := file.Sync(); syncErr != nil { // NFS reports a full disk only now
			err = cmp.Or(err, describeLogFailure(syncErr))
		}
	}
	for s, file := range l.files[:streams] {
		if size, _ := file.Seek(0, io.SeekEnd); size != l.written[s] {
			err = cmp.Or(err, fmt.Errorf("%s has %d bytes in place of %d", file.Name(), size, l.written[s]))
		}
	}
	return l.written, err
}
