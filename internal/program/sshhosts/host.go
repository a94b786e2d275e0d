package sshhosts

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/bytesize"
	"github.com/distgear/distgear/internal/programhub/ship"
)

//go:embed bootstrap.sh
var bootstrap string

// The lines with which a host answers until its guest has started. Other lines are from the
// user's login scripts.
const (
	answerPrefix = "distgear-host "

	answerIs     = "is"     // the system and the processor
	answerLacks  = "lacks"  // the agent; home sends its packed size
	answerReads  = "reads"  // home sends the packed agent
	answerFails  = "fails"  // the reason
	answerServes = "serves" // frames follow
)

const (
	// quietWait is how long a host may take to answer before the user is told.
	quietWait = 2 * time.Second

	// stallTimeout is how long a host that has answered may take for a step of its preparation.
	stallTimeout = time.Minute
)

// A Host is one machine of a run, with one member.
type Host struct {
	Name    string // as the user wrote it
	Machine string // what the host calls itself

	all  *Hosts
	conn *connection // nil if ssh did not start
	err  error       // why it is not ready
	sent int         // bytes of files

	endTurn func() // lets the next host sign in

	cpu, memory atomic.Int64 // of the member, from the last beat
	hasSpoken   bool         // the member has sent something; only the goroutine that receives uses it

	closed     chan struct{}
	closeOnce  sync.Once
	goroutines sync.WaitGroup
}

// prepare connects to the host, and sends it the files that it lacks.
func (h *Host) prepare(ctx context.Context) (err error) {
	select {
	case h.all.signingIn <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	h.endTurn = sync.OnceFunc(func() { <-h.all.signingIn })
	defer h.endTurn()

	if h.conn, err = dial(h.Name); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { h.conn.hangUp(closeTimeout) })()

	if err := h.startGuest(ctx); err != nil {
		return h.withAdvice(err)
	}
	h.goroutines.Go(func() { h.conn.sendBeats(func() []byte { return nil }, h.closed) })

	select {
	case <-h.all.built:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := h.sendProgram(); err != nil {
		return h.withAdvice(err)
	}

	if h.sent > 0 {
		h.all.config.Progress.Notify("sent %s to %s", bytesize.Format(int64(h.sent)), h.Name)
	}
	return nil
}

// withAdvice adds to an error what the user can do about it.
func (h *Host) withAdvice(err error) error {
	switch text := err.Error(); {
	case strings.Contains(text, "the folder "):
		return fmt.Errorf("%w; choose another folder with -host-dir", err)
	case strings.Contains(text, "Could not resolve") && isFile(h.Name):
		return fmt.Errorf("%w\n\tfor the hosts in this file, write -hosts \"$(cat %s)\"", err, h.Name)
	case strings.Contains(text, "Permission denied (") || strings.Contains(text, "Host key verification failed"):
		return fmt.Errorf("%w\n\t`ssh %s true` must work without asking anything: accept the host's key, and use a key of your own or ssh-agent",
			err, strings.Replace(strings.Join(destination(h.Name), " "), "-- ", "", 1))
	}
	return err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// startGuest has the host's sh execute the agent.
func (h *Host) startGuest(ctx context.Context) error {
	agent, err := h.all.agent()
	if err != nil {
		return err
	}
	dir := "'" + strings.ReplaceAll(h.all.config.Dir, "'", `'\''`) + "'"
	h.write(fmt.Appendf(nil, "hash=%s size=%d dir=%s\n%s", agent.Hash, agent.Size, dir, bootstrap))

	for answer, rest, err := h.awaitFirstAnswer(ctx); ; answer, rest, err = h.readAnswer(stallTimeout) {
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			h.conn.hangUp(0)
			return errors.New("it does not answer; for a slow host, raise ConnectTimeout in your ssh configuration")
		case err != nil:
			return h.conn.cause()
		case answer == answerIs:
			if err := checkPlatform(rest); err != nil {
				return err
			}
			h.write([]byte("proceed\n"))
		case answer == answerLacks:
			h.write(fmt.Appendln(nil, len(agent.Gzipped())))
		case answer == answerReads:
			h.sendFile(agent.Gzipped(), func(piece []byte) error { _, err := h.conn.input.Write(piece); return err })
		case answer == answerFails:
			return errors.New(rest)
		case answer == answerServes:
			return nil
		}
	}
}

// write sends text to the host's sh. If that has ended, the next read says why.
func (h *Host) write(text []byte) { _, _ = h.conn.input.Write(text) }

// awaitFirstAnswer is readAnswer for the time in which ssh connects.
func (h *Host) awaitFirstAnswer(ctx context.Context) (answer, rest string, err error) {
	answer, rest, err = h.readAnswer(quietWait)
	h.endTurn() // a host that is down must not hold up the others for long
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return answer, rest, err
	}

	// With a ConnectTimeout, ssh gives up by itself, and knows more about the cause.
	timeout, patience := connectTimeout, connectTimeout-quietWait
	if configured := configuredTimeout(ctx, h.Name); configured > 0 {
		timeout, patience = configured, configured+connectTimeout
	}
	h.all.config.Progress.Notify("host %s has not answered yet; waiting for up to %v", h.Name, timeout)
	return h.readAnswer(patience)
}

// readAnswer returns the first word of the host's next answer, and the rest of its line.
func (h *Host) readAnswer(patience time.Duration) (answer, rest string, err error) {
	_ = h.conn.output.SetReadDeadline(time.Now().Add(patience)) // a pipe has deadlines
	defer h.conn.output.SetReadDeadline(time.Time{})            //nolint:errcheck // the same

	for {
		line, err := h.conn.in.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return "", "", err
		}
		if text, ok := strings.CutPrefix(string(line), answerPrefix); ok {
			answer, rest, _ = strings.Cut(ship.Printable(strings.TrimSpace(text)), " ")
			return answer, rest, nil
		}
	}
}

// checkPlatform returns an error unless the output of `uname -sm` describes a machine like this one.
func checkPlatform(uname string) error {
	system, processor, _ := strings.Cut(strings.ToLower(uname), " ")
	processor = cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[processor], processor)
	if system != runtime.GOOS || processor != runtime.GOARCH {
		return fmt.Errorf("it is %s/%s, and all machines of a run must be %s/%s like this one", system, processor, runtime.GOOS, runtime.GOARCH)
	}
	return nil
}

// sendFile passes a file to write in pieces. It stops at an error, of which the next read says more.
func (h *Host) sendFile(packed []byte, write func(piece []byte) error) {
	progress, rest := h.all.config.Progress, len(packed)
	progress.Expect(rest)
	defer func() { progress.Expect(-rest) }()
	defer h.conn.input.SetWriteDeadline(time.Time{}) //nolint:errcheck // a pipe has deadlines

	for piece := range slices.Chunk(packed, pieceSize) {
		_ = h.conn.input.SetWriteDeadline(time.Now().Add(stallTimeout))
		if err := write(piece); err != nil {
			_ = h.conn.input.Close() // the host must not take a later write for the rest of the file
			return
		}
		progress.Advance(len(piece))
		h.sent, rest = h.sent+len(piece), rest-len(piece)
	}
}

// sendProgram offers the program to the guest, and returns when the guest has it.
func (h *Host) sendProgram() error {
	program, conn := h.all.program, h.conn
	defer conn.output.SetReadDeadline(time.Time{}) //nolint:errcheck // a pipe has deadlines

	offered := offer{Program: program.ID, Bases: program.Bases, Name: h.all.programName, Process: h.Name, Grace: h.all.config.Grace}
	_ = conn.sendJSON(kindOffer, offered) // the read says more
	for {
		_ = conn.output.SetReadDeadline(time.Now().Add(Lease))
		k, data, err := conn.receive()
		switch {
		case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
			return conn.cause()
		case errors.Is(err, os.ErrDeadlineExceeded):
			conn.hangUp(0)
			return errSilent
		case err != nil:
			return err
		case k == kindLacks:
			h.sendFile(program.Packed(string(data)), func(piece []byte) error { return conn.send(kindPiece, piece) })
			_ = conn.send(kindPiece, nil)
		case k == kindFails:
			return errors.New(ship.Printable(string(data)))
		case k == kindReady:
			h.Machine = cmp.Or(ship.Printable(string(data)), h.Name)
			return nil
		}
	}
}

var errSilent = fmt.Errorf("it has been silent for %v", Lease)

// close ends the connection, and waits for the goroutines that use it.
func (h *Host) close() {
	h.closeOnce.Do(func() {
		close(h.closed)
		if h.conn != nil {
			h.conn.hangUp(closeTimeout)
		}
		h.goroutines.Wait()
	})
}
