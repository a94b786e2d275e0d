package hub_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

// textRoot is the only object of the states in this file. The first copy makes it.
const textRoot = 2 << 40

// A textCopy plays a copy whose state is a text under a lock.
type textCopy struct {
	relayed
	t    testing.TB
	held heaptest.Copies
}

func joinText(t testing.TB, cfg relay.Config) *textCopy {
	cfg.Role = relay.Copy
	peer, conn := protocoltest.Pipe(t)
	greeted := make(chan struct{})
	go func() { // the pipe has no buffer for the first lease
		defer close(greeted)
		_, _ = peer.Conn.Read(make([]byte, 100))
	}()
	p, err := relay.Attach(t.Context(), cfg, conn)
	if <-greeted; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)

	c := &textCopy{relayed: relayed{peer, p}, t: t}
	c.Send(protocol.Message{Kind: protocol.Enter})
	records := heaptest.Records{}.About(protocol.RecordHold, textRoot)
	if len(c.await(protocol.Enter).Body) == 0 {
		records = heaptest.Records{}.Declare(textRoot, protocol.Growing, 8)
		c.apply(records.Commit().Body)
		records = records.Root("text", textRoot)
	}
	c.commit(records.Commit())
	c.Send(protocol.Message{Kind: protocol.Enter, Write: true})
	return c
}

func (c *textCopy) apply(body []byte) {
	if err := c.held.Apply(body); err != nil {
		c.t.Fatal(err)
	}
}

func (c *textCopy) receive() (m protocol.Message) {
	frame := make([]byte, protocol.HeaderSize)
	_, err := io.ReadFull(c.Conn, frame)
	if err == nil {
		frame = slices.Concat(frame, make([]byte, protocol.FrameSize(frame)-protocol.HeaderSize))
		_, err = io.ReadFull(c.Conn, frame[protocol.HeaderSize:])
	}
	if err != nil || !m.Parse(frame) {
		c.t.Fatalf("received %.100x: %v, %v", frame, err, c.Err())
	}
	return m
}

// await returns the next message of a kind, and applies the updates before it.
func (c *textCopy) await(kind protocol.Kind) protocol.Message {
	for {
		switch m := c.receive(); m.Kind {
		case kind:
			return m
		case protocol.Update:
			c.apply(m.Body)
		case protocol.End:
			c.t.Fatalf("the copy has ended: %s", m.Body)
		default:
		}
	}
}

func (c *textCopy) commit(m *protocol.Message) {
	_, _ = c.Conn.Write((&protocol.Message{Kind: protocol.Sync}).Append(m.Append(nil))) // await reports a broken link
	c.await(protocol.Sync)
}

func setText(text string) heaptest.Records {
	return heaptest.Records{}.Change(textRoot, heaptest.Numbers(0, []byte(text)))
}

func (c *textCopy) wantLock() {
	c.Send(protocol.Message{Kind: protocol.Want, Key: protocol.Key{Object: textRoot}, Write: true, Needs: protocol.Always})
}

func (c *textCopy) expectUnderLock(want string) {
	c.t.Helper()
	c.wantLock()
	c.await(protocol.Grant)
	if got := bytes.TrimRight(c.held.Objects[textRoot].Numbers, "\x00"); string(got) != want {
		c.t.Errorf("the state is %.100q, want %.100q", got, want)
	}
}

func expectRefusalOf(t *testing.T, cfg relay.Config, role relay.Role, part string) {
	t.Helper()
	_, conn := protocoltest.Pipe(t)
	cfg.Role = role
	if _, err := relay.Attach(t.Context(), cfg, conn); !errors.Is(err, relay.ErrRefused) || !strings.Contains(err.Error(), part) {
		t.Errorf("role %d: got %v, want a refusal with %q", role, err, part)
	}
}

// exerciseState calls disturb while one copy has the lock and is amid a commit, and another waits for it.
func exerciseState(t *testing.T, run relay.Config, disturb func()) {
	first := joinText(t, run)
	run.Build = "another"
	second := joinText(t, run)
	second.wantLock()
	first.await(protocol.Recall)
	first.commit(setText("kept").Piece())

	disturb()
	first.commit(heaptest.Records{}.Commit())
	first.commit(setText("never committed").Piece())
	first.Close()
	second.expectUnderLock("kept")
	second.Close()
}

func TestCopiesState_OutlivesCopiesAndRestarts(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	restart := func() { h.Close(); h.start(t) }
	exerciseState(t, h.run, restart)
	restart()
	joinText(t, h.run).expectUnderLock("kept")

	expectRefusalOf(t, h.run, relay.Member, program.NameHasState)
	h.run.Name = "with a home"
	attachProcess(t, h.run)
	expectRefusalOf(t, h.run, relay.Copy, program.NameHasHome)
}

// A name in the ledger stays taken however long the ledger is busy. Runs of other names do not wait meanwhile, even
// if the name was in the ledger once.
func TestCopiesState_KeepsItsNameWhileTheLedgerIsBusy(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	joinText(t, h.run).Close()
	h.Close() // from here on the hub knows the name only from its files
	h.start(t)

	inMemory := h.run
	inMemory.Name = "in memory"
	durable := inMemory
	durable.Durable = true
	ended := attachProcess(t, durable)
	if !h.MayHaveProgram(durable.Name) {
		t.Fatal("the hub does not know the name of a durable run")
	}
	ended.Close()
	testkit.Eventually(t, "the name of an ended run is free", func() bool { return !h.MayHaveProgram(durable.Name) })

	var refused sync.WaitGroup
	succeed(t, h.HoldLedger(within(t), func() {
		refused.Go(func() { expectRefusalOf(t, h.run, relay.Home, program.NameHasState) })
		testkit.Elapse(3 * time.Second)
		attachProcess(t, inMemory).Expect(protocol.Welcome)
	}))
	refused.Wait()
}

func TestCopiesState_InMemory(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	h.Close()
	h.cfg.Dir = hub.InMemory
	h.start(t)

	proxy := geartest.NewProxy(t, h.cfg.Listen)
	h.run.Hub = proxy.Addr()
	exerciseState(t, h.run, proxy.Reset)
	c := joinText(t, h.run)
	if c.expectUnderLock("kept"); c.IsDurable() || c.FoundNoState() {
		t.Errorf("durable: %t, new: %t", c.IsDurable(), c.FoundNoState())
	}
	expectRefusalOf(t, h.run, relay.Home, program.NameHasState)
}

func TestCopiesState_OutlivesATakeOver(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	run := relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL(), Name: "shop", Build: "one", TTL: 3 * testkit.TTL}
	exerciseState(t, run, func() { hubs[max(slices.IndexFunc(hubs, (*hub.Hub).Writer), 0)].Close() })
}

// The backup has a copy that holds the lock, and never returns.
func TestCopiesState_IsInABackup(t *testing.T) {
	t.Parallel()
	backup, h := filepath.Join(t.TempDir(), "backup"), newProgramHub(t, false)
	brief := h.run
	brief.TTL = 2 * testkit.ShortTTL
	holder := joinText(t, brief)
	holder.commit(setText("saved").Commit())
	if err := hub.Backup(within(t), backup, hub.BackupConfig{URLs: h.cfg.Listen, Token: h.cfg.Token, Logger: quiet()}); err != nil {
		t.Fatal(err)
	}
	holder.Close()

	h.Close()
	h.cfg.Dir = backup
	h.start(t)
	joinText(t, h.run).expectUnderLock("saved")
}

// The lease is so long that neither its end nor its next renewal can tell the copy.
func TestCopiesState_ABrokenLeaseIsReported(t *testing.T) {
	t.Parallel()
	restartIn := func(t *testing.T, h *programHub, dir string) {
		h.Close()
		h.cfg.Dir = dir
		h.start(t)
	}
	backUp := func(t *testing.T, h *programHub) string {
		dir := filepath.Join(t.TempDir(), "backup")
		succeed(t, hub.Backup(within(t), dir, hub.BackupConfig{URLs: h.cfg.Listen, Token: h.cfg.Token, Logger: quiet()}))
		return dir
	}

	for name, breakLease := range map[string]func(*testing.T, *programHub) (_ *textCopy, cause string){
		"a backup with the copy": func(t *testing.T, h *programHub) (*textCopy, string) {
			c, backup := joinText(t, h.run), backUp(t, h)
			c.commit(setText("forgotten").Commit())
			restartIn(t, h, backup)
			return c, "restored from a backup"
		},
		"a backup without the copy": func(t *testing.T, h *programHub) (*textCopy, string) {
			joinText(t, h.run).Close()
			backup, c := backUp(t, h), joinText(t, h.run)
			restartIn(t, h, backup)
			return c, "restored from a backup"
		},
		"no directory any more": func(t *testing.T, h *programHub) (*textCopy, string) {
			c := joinText(t, h.run)
			restartIn(t, h, "")
			return c, "without its directory"
		},
		"never a directory": func(t *testing.T, h *programHub) (*textCopy, string) {
			restartIn(t, h, hub.InMemory)
			c := joinText(t, h.run)
			restartIn(t, h, hub.InMemory)
			return c, "only in memory"
		},

		// A machine that resumes finds its session expired, although no time has passed on its clocks.
		"a paused machine": func(t *testing.T, h *programHub) (*textCopy, string) {
			c := joinText(t, h.run)
			will := c.Will()
			succeed(t, will.Execute(within(t)))
			return c, "this machine was paused"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newProgramHub(t, false)
			h.run.TTL = time.Hour
			c, cause := breakLease(t, h)
			c.expectResult(t, protocol.ExitFatal, cause, relay.ErrFenced)
			c.expectResult(t, protocol.ExitFatal, "may have been stale", relay.ErrFenced)
		})
	}
}

// BenchmarkCopiesState_Commit measures the way of a commit to the disk and back, for so many requests at once.
func BenchmarkCopiesState_Commit(b *testing.B) {
	for _, requests := range []int{1, 32} {
		b.Run(fmt.Sprint(requests), func(b *testing.B) {
			c := joinText(b, newProgramHub(b, true).run)
			commit := heaptest.Records(bytes.Repeat(setText("a small change of a session"), requests)).Commit()
			for b.Loop() {
				c.commit(commit)
			}
		})
	}
}
