package launch

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A container is the file system of a control group with a limit of 2 GiB.
type container struct {
	mu    sync.Mutex
	files fstest.MapFS
	rooms []int64 // MiB, for the next looks; the last one stays
}

func newContainer(oomGroup string) *container {
	return &container{rooms: []int64{2000}, files: fstest.MapFS{
		"proc/self/cgroup":               {Data: []byte("0::/\n")},
		"sys/fs/cgroup/memory.oom.group": {Data: []byte(oomGroup)},
		"sys/fs/cgroup/memory.max":       {Data: fmt.Appendln(nil, int64(2<<30))},
	}}
}

// Open implements fs.FS.
func (c *container) Open(name string) (fs.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if name == "sys/fs/cgroup/memory.stat" {
		c.files[name] = &fstest.MapFile{Data: fmt.Appendln(nil, "inactive_anon", (2048-c.rooms[0])<<20)}
		if len(c.rooms) > 1 {
			c.rooms = c.rooms[1:]
		}
	}
	return c.files.Open(name)
}

// fill makes the second process the larger one, and lets memory run out.
func (c *container) fill(small, large int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.files["sys/fs/cgroup/cgroup.procs"] = &fstest.MapFile{Data: fmt.Appendf(nil, "%d\n%d\n", small, large)}
	c.files[fmt.Sprintf("proc/%d/statm", small)] = &fstest.MapFile{Data: []byte("900 10 0\n")}
	c.files[fmt.Sprintf("proc/%d/statm", large)] = &fstest.MapFile{Data: []byte("800 700 0\n")}
	c.rooms = []int64{20, 10}
}

func TestRoomWatch_Look(t *testing.T) {
	for name, c := range map[string]struct {
		rooms []int64
		want  bool // at the last look, and at none before
	}{
		"fast growth":                {[]int64{2000, 500, 24, 16, 8}, true},
		"slow growth":                {[]int64{12, 11, 10, 9, 8, 7}, true},
		"a peak short of the margin": {[]int64{2000, 16, 16, 900}, false},
		"level use near the limit":   {[]int64{1, 1, 1}, false},
		"a victim frees its memory":  {[]int64{0, 2, 9}, false},
	} {
		group := newContainer("1\n")
		group.rooms = c.rooms
		w := newRoomWatch(group)
		for i, room := range c.rooms {
			got, pause := w.look()
			if want := c.want && i == len(c.rooms)-1; got != want {
				t.Errorf("%s: with %d MiB left, got %v", name, room, got)
			}
			if taken := int64(pause/shortestLookPause) * fastestGrowth; pause <= 0 || taken > max(room<<20, fastestGrowth) {
				t.Errorf("%s: with %d MiB left, the next look is after %v", name, room, pause)
			}
		}
	}
}

func TestRoomWatch_NeedsOOMGroup(t *testing.T) {
	for _, setting := range []string{"0\n", ""} {
		if newRoomWatch(newContainer(setting)) != nil {
			t.Errorf("memory is watched although memory.oom.group is %q", setting)
		}
	}
}

func TestCheckRoom_BlamesNoProcessForAnother(t *testing.T) {
	member := &process{cmd: exec.CommandContext(t.Context(), "sleep", "3600")}
	if err := member.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.awaitExit)

	group := newContainer("1\n")
	group.fill(member.cmd.Process.Pid, os.Getpid())
	s, w := &supervisor{running: []*process{member}}, newRoomWatch(group)
	s.checkRoom(w)
	s.checkRoom(w)
	if member.isKilledForRoom.Load() {
		t.Error("the smaller process was killed")
	}
}

func TestCheckRoom_SparesHome(t *testing.T) {
	home := &process{cmd: exec.CommandContext(t.Context(), "sleep", "3600")}
	if err := home.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(home.awaitExit)

	group := newContainer("1\n")
	group.fill(os.Getpid(), home.cmd.Process.Pid)
	s, w := &supervisor{running: []*process{home}, home: home}, newRoomWatch(group)
	s.checkRoom(w)
	s.checkRoom(w)
	if home.isKilledForRoom.Load() {
		t.Error("home was killed although it might have fitted")
	}
}

// A firstWrite calls a function before it takes its first bytes.
type firstWrite struct {
	output bytes.Buffer
	call   func()
}

func (w *firstWrite) Write(b []byte) (int, error) {
	if w.output.Len() == 0 {
		w.call()
	}
	return w.output.Write(b)
}

func TestRun_SendsAnObituaryBeforeTheKernelKillsTheGroup(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // stands for the kernel
	defer cancel()

	// Home prints the body of each commit, so its first output shows that the member has spoken.
	group, pids := newContainer("1\n"), make(chan int, 2) // of home and the member
	stdout := &firstWrite{call: func() { group.fill(<-pids, <-pids) }}
	o := options("member commits")
	o.Stdout, o.Lease, o.root = stdout, time.Hour, group
	o.Started = func(_ int, p *os.Process) { pids <- p.Pid }

	if exit, err := Run(ctx, o); exit != 0 || err != nil {
		t.Fatalf("got %d, %v", exit, err)
	}
	body, isLost := strings.CutSuffix(strings.TrimPrefix(stdout.output.String(), "commit\n"), "\nleft 2\n")
	if !isLost || protocol.ParseIntroduction([]byte(body)).Shortage == protocol.NoShortage {
		t.Errorf("home has got %q, want an obituary and then the loss", &stdout.output)
	}
}
