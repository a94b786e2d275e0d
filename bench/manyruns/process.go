package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

const (
	mebibyte = 1 << 20

	// longAnswer is the time limit of a question about all runs. The child itself gives up much
	// earlier if it makes no progress.
	longAnswer = 24 * time.Hour
)

type answers = map[string]func(string) (proc.Reply, error)

// hubRole runs a hub. With a folder for profiles, it profiles its start as the phase sp.Name. The
// question "phase NAME" ends the profiles of a phase and begins those of the next, if it names one.
// The profile of proc.Run would miss the start, and is lost when the hub is killed.
func hubRole(sp proc.Spec) (*proc.Role, error) {
	p := profiler{spec: sp}
	if err := p.beginPhase(sp.Name); err != nil {
		return nil, err
	}

	h, err := hub.Start(context.Background(), hub.Config{Listen: "127.0.0.1:0", Dir: sp.Dir, TTL: 20 * time.Second})
	if err != nil {
		return nil, err
	}

	phase := func(name string) (proc.Reply, error) {
		return proc.Reply{}, errors.Join(p.endPhase(), p.beginPhase(name))
	}
	return &proc.Role{Ready: proc.Reply{URL: h.URL()}, Stop: h.Close, Answers: answers{"phase": phase}}, nil
}

// A profiler writes a CPU profile and a heap profile for each phase of the hub.
type profiler struct {
	spec  proc.Spec
	phase string
	cpu   *os.File // nil between phases
}

func (p *profiler) beginPhase(name string) (err error) {
	if p.spec.Profile == "" || name == "" {
		return nil
	}

	p.phase = name
	if p.cpu, err = os.Create(filepath.Join(p.spec.Profile, p.spec.Row+"-"+p.spec.Side+"-hub-cpu-"+name+".pprof")); err != nil {
		return err
	}
	return pprof.StartCPUProfile(p.cpu)
}

func (p *profiler) endPhase() error {
	if p.cpu == nil {
		return nil
	}

	pprof.StopCPUProfile()
	err := errors.Join(p.cpu.Close(), proc.WriteProfile(p.spec, "heap", "-"+p.phase))
	p.cpu = nil
	return err
}

// startHub starts a hub whose directory lies in sp.Dir. phase names the profiles of its start.
func startHub(sp proc.Spec, phase string) (*proc.Child, error) {
	sp.Role, sp.Name, sp.Dir = "hub", phase, hubDir(sp.Dir)
	return proc.StartSelf(sp)
}

func hubDir(folder string) string { return filepath.Join(folder, "hub") }

// startNode starts a node of the given role at a hub.
func startNode(sp proc.Spec, role string, at *proc.Child) (*proc.Child, error) {
	sp.Role, sp.URL = role, at.Ready.URL
	return proc.StartSelf(sp)
}

// nodeRole returns the role of a process whose node leaves at the end.
func nodeRole(n *distgear.Node, a answers) *proc.Role {
	return &proc.Role{Answers: a, Stop: func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		n.Leave(ctx) // best effort: the parent already has its figures
	}}
}

// kill ends a process with SIGKILL, and waits for it.
func kill(c *proc.Child) {
	c.Cmd.Process.Kill() // it fails only if the process has ended
	c.Stop()
}

// watchMemory reads the memory of a process every 10 ms, since the kernel keeps no peak of anonymous
// memory. The function that it returns ends the readings, and returns the highest in MiB.
func watchMemory(c *proc.Child) (peak func() float64) {
	ctx, cancel := context.WithCancel(context.Background())
	var highest float64
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			now, err := proc.Anonymous(c.Cmd.Process.Pid)
			highest = max(highest, now)
			if err != nil || ctx.Err() != nil { // the next question reports a process that has ended
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
	})

	return func() float64 {
		cancel()
		wg.Wait()
		return highest / mebibyte
	}
}

// diskUsage returns the room that the files below a folder take on disk, in MiB.
func diskUsage(folder string) (float64, error) {
	var bytes int64
	err := filepath.Walk(folder, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the hub deletes files meanwhile
		}
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return float64(bytes) / mebibyte, err
}

// residentMemory returns the resident memory of a process and its peak, in MiB. Both include mapped files.
func residentMemory(c *proc.Child) (now, peak float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.Cmd.Process.Pid))
	for name, kib := range map[string]*float64{"VmRSS:": &now, "VmHWM:": &peak} {
		_, rest, _ := strings.Cut(string(status), name)
		_, scanErr := fmt.Sscan(rest, kib)
		err = errors.Join(err, scanErr)
	}
	return now / 1024, peak / 1024, err
}
