//go:build linux || darwin

package hub_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// expectWaitForRoom fills the disk under two runs. One is ended while it waits, and the other goes on.
// A small run that is not durable works meanwhile.
func expectWaitForRoom(t *testing.T, run relay.Config, setFull func(bool)) {
	lines := make(chan string, 64) // more than the runs will say
	run.Notify = func(line string) {
		if strings.Contains(line, "space") {
			lines <- line
		}
	}
	expectLine := func(want string) {
		if line := testkit.Receive(t, "a line for the user", lines); !strings.Contains(line, want) {
			t.Fatalf("the user reads %q, want %q", line, want)
		}
	}

	var senders sync.WaitGroup
	t.Cleanup(senders.Wait)
	home, member := attachPair(t, run, run)
	run.Name = "interrupted"
	interrupted := attachHome(t, run)

	setFull(true)
	array := heaptest.NewArray(1, 12<<20)
	senders.Go(func() {
		array.Make(home.Peer)
		home.Send(array.Give(member.Number()))
	})
	senders.Go(func() { array.Make(interrupted.Peer) })
	expectLine("waits until there is space")
	expectLine("waits until there is space")

	interrupted.End(130, "")
	interrupted.Close()

	run.Name, run.Durable = "small", false
	smallHome, smallMember := attachPair(t, run, run)
	small := heaptest.NewArray(1, 100_000)
	small.Make(smallHome.Peer)
	smallHome.Send(small.Give(smallMember.Number()))
	small.Expect(t, smallMember.Peer, nil)

	setFull(false)
	array.Expect(t, member.Peer, nil)
	expectLine("continues")
}

func TestDiskFull_ProgramWaits(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	h.Close()
	h.cfg.ProgramMemory = 2 << 20
	h.start(t)
	expectWaitForRoom(t, h.run, withDoctor(t, h, h.SetProgramDiskFull))
}

// withDoctor returns setFull, which before it makes room expects a working ledger and a finding.
func withDoctor(t *testing.T, h *programHub, setFull func(bool)) func(bool) {
	operator := joinAsOperator(t, h.run)
	return func(full bool) {
		if !full {
			testkit.Eventually(t, "the doctor says why", func() bool {
				health, err := shared.Doctor(t.Context(), operator)
				return err == nil && health.Ledger.Trouble == "" &&
					slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return strings.Contains(f.What, "programs wait for disk space") })
			})
		}
		setFull(full)
	}
}

func TestDiskFull_DurableProgramLeavesAReserve(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	expectWaitForRoom(t, h.run, withDoctor(t, h, h.SetDiskNearlyFull))
}

func TestDiskFull_DurableProgramWaits(t *testing.T) {
	testkit.Long(t, "it runs for seconds on the real clock")
	t.Parallel()
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "small hub", Count: 1, Disk: true, TTL: testkit.TTL})
	expectWaitForRoom(t, relay.Config{Hub: hubs.URLs(), Name: "render", Build: "one", Durable: true}, func(full bool) {
		signalTo(t, hubs, map[bool]syscall.Signal{true: syscall.SIGUSR1, false: syscall.SIGUSR2}[full])
	})
}

func TestDiskFull_CopyWaits(t *testing.T) {
	t.Parallel()
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "small hub", Count: 1, Disk: true, TTL: testkit.TTL})
	run := relay.Config{Hub: hubs.URLs(), Name: "shop", Build: "one"}
	c := joinText(t, run)

	signalTo(t, hubs, syscall.SIGUSR1)
	var text string
	var sender sync.WaitGroup
	sending, stop := context.WithCancel(t.Context())
	t.Cleanup(func() { c.Close(); sender.Wait() })
	sender.Go(func() {
		for n := 0; text == "" || sending.Err() == nil; n++ {
			text = strings.Repeat(strconv.Itoa(n), 10_000)
			c.Send(*setText(text).Commit())
		}
	})
	testkit.Eventually(t, "the copy learns of the full disk", c.WaitsForRoom)

	stop()
	signalTo(t, hubs, syscall.SIGUSR2)
	sender.Wait()
	c.commit(heaptest.Records{}.Commit())
	c.Close()
	joinText(t, run).expectUnderLock(text)
}
