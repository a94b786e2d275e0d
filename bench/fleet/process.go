package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

// childVariable is set in the environment of the processes that this program starts, to
// the level from which they log.
const childVariable = "FLEET_CHILD"

// request is an order to a child process. Do names it.
type request struct {
	Do    string
	Limit time.Duration
	Hub   *hub.Config `json:",omitempty"`
	URLs  string
	First int // number of the first node
	Count int // of nodes or locks
	Since time.Time
}

// reply is the answer to a request.
type reply struct {
	Err   string
	CPU   time.Duration // of the process so far
	Count int
}

// process is the parent's handle of a child.
type process struct {
	cmd *exec.Cmd
	in  *json.Encoder
	out *json.Decoder
	cpu time.Duration // as of the last reply
}

func startProcess(ctx context.Context, level slog.Level) (*process, error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Env, cmd.Stderr = append(os.Environ(), childVariable+"="+level.String()), os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	return &process{cmd: cmd, in: json.NewEncoder(in), out: json.NewDecoder(out)}, nil
}

// ask sends a request and returns the count of its reply.
func (p *process) ask(q request) (int, error) {
	var r reply
	if err := p.in.Encode(q); err != nil {
		return 0, err
	}
	if err := p.out.Decode(&r); err != nil {
		return 0, err
	}

	if p.cpu = r.CPU; r.Err != "" {
		return 0, errors.New(r.Err)
	}
	return r.Count, nil
}

// residentMiB returns the resident memory of the process, or 0 if it has ended.
func (p *process) residentMiB() float64 {
	bytes, _ := proc.Resident(strconv.Itoa(p.cmd.Process.Pid))
	return bytes / (1 << 20)
}

func kill(all ...*process) {
	for _, p := range all {
		_ = p.cmd.Process.Kill() // it may have ended
	}
	for _, p := range all {
		_ = p.cmd.Wait() // it reports the signal
	}
}

// parallel calls do with the numbers below count, all at once, and returns the first error.
func parallel(count int, do func(int) error) (first error) {
	var once sync.Once
	var wg sync.WaitGroup
	for i := range count {
		wg.Go(func() {
			if err := do(i); err != nil {
				once.Do(func() { first = err })
			}
		})
	}
	wg.Wait()
	return first
}

// serveParent is the main function of a child. It returns when the parent has ended.
func serveParent() {
	var level slog.Level
	_ = level.UnmarshalText([]byte(os.Getenv(childVariable))) // the parent has written it
	slog.SetLogLoggerLevel(level)

	var c child
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var q request
		if err := in.Decode(&q); err != nil {
			if !errors.Is(err, io.EOF) {
				fmt.Fprintln(os.Stderr, err)
			}
			return
		}

		var r reply
		var err error
		if r.Count, err = c.handle(&q); err != nil {
			r.Err = err.Error()
		}
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for wrong arguments
		r.CPU = time.Duration(u.Utime.Nano() + u.Stime.Nano())
		if out.Encode(r) != nil {
			return
		}
	}
}
