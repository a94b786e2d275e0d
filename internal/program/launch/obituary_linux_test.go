package launch

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/iotest"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestMemberStream_AnObituaryFollowsOnlyAWholeFrame(t *testing.T) {
	frame, obituary := protocol.Introduction{Label: "box"}.Frame(), protocol.Obituary("box", 1<<30, protocol.KilledByKernel)
	frames := slices.Concat(frame, frame)

	for length := range len(frames) + 1 {
		want := frames[:length]
		if length > 0 && length%len(frame) == 0 {
			want = slices.Concat(want, obituary)
		}
		for _, divide := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader} {
			s := newMemberStream(bytes.NewReader(frames[:length]))
			s.endWith(obituary)
			if got, err := io.ReadAll(divide(s)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("after %d bytes: read %x, %v; want %x", length, got, err, want)
			}
		}
	}
}

func TestFindShortage_ReadsTheLastWords(t *testing.T) {
	const fatal = "fatal error: runtime: out of memory\n\ngoroutine 1:\n"
	for words, want := range map[string]protocol.Shortage{
		fatal: protocol.MemoryRefused,
		"fatal error: runtime: cannot allocate memory\n":          protocol.MemoryRefused,
		"SIGSEGV: x\n" + uncheckedAllocation + ")\n\ta.go\n":      protocol.MemoryRefused,
		"SIGSEGV: x\nf()\n\ta.go\n" + uncheckedAllocation + ")\n": protocol.NoShortage,
		"panic: of a child\n" + fatal:                             protocol.MemoryRefused,
		fatal + "panic: the child has failed\n":                   protocol.NoShortage,
		"panic: " + fatal:                                         protocol.NoShortage,
		"panic: two lines\n\t" + fatal:                            protocol.NoShortage,
		"fatal error: concurrent map writes\n":                    protocol.NoShortage,
	} {
		p := &process{status: protocol.ExitFatal << 8, stderr: &heldOutput{to: io.Discard}}
		for piece := range slices.Chunk([]byte(words), 7) {
			_, _ = p.stderr.Write(piece)
			p.stderr.passOld()
		}
		if got := p.findShortage(nil); got != want {
			t.Errorf("%q: shortage %d, want %d", words, got, want)
		}
	}
}

func TestFindShortage_CountsTheKillsOfTheKernel(t *testing.T) {
	root := fstest.MapFS{}
	setKills := func(n int) { root["proc/vmstat"] = &fstest.MapFile{Data: fmt.Appendf(nil, "oom_kill %d\n", n)} }
	setKills(5)
	kernel := newKillWatch(root)
	expect := func(when string, signal syscall.Signal, want protocol.Shortage) {
		if got := (&process{status: syscall.WaitStatus(signal)}).findShortage(kernel); got != want {
			t.Errorf("%s: shortage %d, want %d", when, got, want)
		}
	}

	expect("no new kill", syscall.SIGKILL, protocol.NoShortage)
	setKills(6)
	expect("another signal", syscall.SIGHUP, protocol.NoShortage)
	expect("a new kill", syscall.SIGKILL, protocol.KilledByKernel)
	expect("a second death", syscall.SIGKILL, protocol.NoShortage)
	setKills(7)
	kernel.look(time.Now().Add(-2 * killedWithin))
	expect("an old kill", syscall.SIGKILL, protocol.NoShortage)
}

func TestFindShortage_AThreadCountsOnlyUnderALimit(t *testing.T) {
	for hasRlimit, want := range map[bool]protocol.Shortage{true: protocol.MemoryRefused, false: protocol.NoShortage} {
		var passed bytes.Buffer
		p := &process{status: protocol.ExitFatal << 8, stderr: &heldOutput{to: &passed}, hasRlimit: hasRlimit}
		_, _ = io.WriteString(p.stderr, "earlier\nruntime/cgo: pthread_create failed: Resource temporarily unavailable\nSIGABRT: abort\n")
		p.stderr.passAllButTrace()
		if got := p.findShortage(nil); got != want || passed.String() != "earlier\n" {
			t.Errorf("limit %v: shortage %d and output %q, want %d", hasRlimit, got, &passed, want)
		}
	}
}
