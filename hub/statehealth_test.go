package hub_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
	"github.com/distgear/distgear/shared"
)

// A ward has states in good and bad health at real hubs, and a gateway. Its copies are played, behind real relays.
type ward struct {
	t       *testing.T
	run     relay.Config
	gateway string
	routine []func() // what the copies keep doing
}

func newWard(t *testing.T, run relay.Config) *ward {
	server := httptest.NewServer(gateway.New(joinAsOperator(t, run), gateway.Config{}))
	t.Cleanup(server.Close)
	return &ward{t: t, run: run, gateway: server.URL}
}

// get returns nothing while the gateway cannot answer.
func (w *ward) get(path string) []byte {
	request, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, w.gateway+path, nil)
	succeed(w.t, err)
	response, err := http.DefaultClient.Do(request)
	succeed(w.t, err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if succeed(w.t, err); response.StatusCode != http.StatusOK {
		return nil
	}
	return body
}

// await repeats the routine until each pattern matches a line of what read returns, and returns that.
func (w *ward) await(read func() string, patterns ...string) (text string) {
	w.t.Helper()
	var missing []string
	defer func() {
		if len(missing) > 0 {
			w.t.Logf("%q is missing in:\n%s", missing, text)
		}
	}()

	testkit.Eventually(w.t, "the health of the states", func() bool {
		for _, act := range w.routine {
			act()
		}
		text = read()
		missing = slices.DeleteFunc(slices.Clone(patterns), func(p string) bool { return regexp.MustCompile("(?m)" + p).MatchString(text) })
		return len(missing) == 0
	})
	return text
}

// scrape returns the series of states, once it has those that match the patterns.
func (w *ward) scrape(patterns ...string) string {
	w.t.Helper()
	series := regexp.MustCompile(`(?m)^distgear_state_.*\n`)
	return w.await(func() string { return string(bytes.Join(series.FindAll(w.get("/metrics"), -1), nil)) }, append(patterns, "_size_bytes")...)
}

func (w *ward) doctor() string {
	var health shared.Health
	_ = json.Unmarshal(w.get("/v1/doctor"), &health) // the caller asks again

	var text strings.Builder
	for kind, list := range map[string][]shared.Finding{"finding": health.Findings, "note": health.Notes} {
		for _, f := range list {
			fmt.Fprintf(&text, "%s %s: %s. %s\n", kind, f.Code, f.What, f.Do)
		}
	}
	return text.String()
}

func (w *ward) configOf(state string) relay.Config {
	run := w.run
	run.Name, run.Host = state, "host"
	return run
}

func (w *ward) join(state string) *textCopy {
	c := joinText(w.t, w.configOf(state))
	c.CopyStarted("web", 7)
	return c
}

// standBy adds a copy of a build with active: one.
func (w *ward) standBy(state string) relayed {
	run := w.configOf(state)
	run.Role, run.OneActive = relay.Copy, true

	peer, conn := protocoltest.Pipe(w.t)
	go func() { _, _ = io.Copy(io.Discard, peer.Conn) }() // until the relay closes the pipe
	p, err := relay.Attach(w.t.Context(), run, conn)
	succeed(w.t, err)
	w.t.Cleanup(p.Close)
	p.CopyStarted("web", 7)

	var candidate protocol.Writer
	candidate.Candidate(protocol.Candidate{Build: run.Build})
	peer.Send(protocol.Message{Kind: protocol.Role, Count: uint64(protocol.Starting), Body: candidate})
	peer.Send(protocol.Message{Kind: protocol.Role, Count: uint64(protocol.StandsBy)})
	return relayed{peer, p}
}

func (w *ward) activate(state string) {
	w.standBy(state).Send(protocol.Message{Kind: protocol.Role, Count: uint64(protocol.Serves)})
}

// keepLock lets a copy report that it has held a lock for an hour, and that some goroutines wait for a minute.
func (w *ward) keepLock(c *textCopy, waiting uint64) {
	lock := protocol.LongLock{Key: protocol.Key{Object: textRoot}, Waiting: waiting, Holders: []protocol.LockUser{
		{Goroutine: 35, For: 3600e3, At: "main.put (main.go:47)", Doing: "has ended"},
	}}
	if waiting > 0 {
		lock.Waiters = []protocol.LockUser{{Goroutine: 36, For: 60e3, Count: waiting}}
	}

	var body protocol.Writer
	body.Diagnosis(&protocol.Diagnosis{Locks: []protocol.LongLock{lock}})
	w.routine = append(w.routine, func() { c.Send(protocol.Message{Kind: protocol.Lease, Body: body}) })
}

func endWith(c *textCopy, code int) {
	c.CopyEnded(code, "", "", code == 0, code != 0)
	c.Close()
}

// crashInTurn lets three copies crash, each of which has replaced the one before.
func (w *ward) crashInTurn(state string) {
	for i := 1; i <= 3; i++ {
		endWith(w.join(state), 2)
		w.scrape(fmt.Sprintf(`_recent_crashes{state=%q} %d$`, state, i))
	}
}

// delayedLink returns an address that leads to a hub, and holds back what is sent there while isSlow is closed.
func delayedLink(t *testing.T, target string, isSlow <-chan struct{}) string {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	succeed(t, err)

	var forwarders sync.WaitGroup
	forward := func(to, from net.Conn, isSlow <-chan struct{}) {
		defer to.Close()
		for buffer := make([]byte, 1<<20); ; {
			n, err := from.Read(buffer)
			select {
			case <-isSlow:
				testkit.Elapse(300 * time.Millisecond)
			default:
			}
			if _, failure := to.Write(buffer[:n]); err != nil || failure != nil {
				return
			}
		}
	}

	forwarders.Go(func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := new(net.Dialer).DialContext(t.Context(), "tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			forwarders.Go(func() { forward(far, near, isSlow) })
			forwarders.Go(func() { forward(near, far, nil) })
		}
	})
	t.Cleanup(func() { listener.Close(); forwarders.Wait() })
	return listener.Addr().String()
}

// playTroubles brings each trouble upon a state, beside states that only look alike. It returns a scrape from before, and
// one from after.
func playTroubles(t *testing.T) (w *ward, before, after string) {
	w = newWard(t, newProgramHub(t, false).run)
	stuck, held, orphaned, deployed := w.join("stuck"), w.join("held"), w.join("orphaned"), w.join("deployed")
	ofOneMachine := []*textCopy{w.join("unlucky"), w.join("unlucky"), w.join("unlucky")}
	w.activate("lone")
	w.activate("paired")
	w.scrape(`_serving_copies{state="paired"} 1$`)
	w.standBy("paired")
	before = w.scrape(`_serving_copies{state="orphaned"} 1$`, `_standbys{state="paired"} 1$`, `_serving_copies{state="lone"} 1$`)

	w.keepLock(stuck, 12)
	w.keepLock(held, 0)
	endWith(orphaned, 2)
	for range 3 {
		next := w.join("deployed")
		endWith(deployed, 0)
		deployed = next
	}

	// A late report makes a copy seem younger than it is, so these crash only when the hub knows their starts.
	w.await(func() string { return string(w.get("/v1/states/unlucky/copies")) }, `(?s)("reports":true.*){3}`)
	for _, c := range ofOneMachine {
		endWith(c, 2)
	}
	w.join("unlucky")
	w.crashInTurn("crashing")
	w.join("crashing")

	// This state has never been seen with a copy, like one that was imported.
	endWith(w.join("resting"), 0)

	remote, isSlow := w.configOf("slow"), make(chan struct{})
	remote.Hub = delayedLink(t, remote.Hub, isSlow)
	slow := joinText(t, remote)
	close(isSlow)
	w.routine = append(w.routine, func() { slow.commit(setText("late").Commit()) })

	return w, before, w.scrape(
		`_lock_wait_seconds{state="stuck",lock=".+"} \d\d`, `_lock_waiters{state="stuck",lock=".+"} 12$`,
		`_repeated_crashes{state="crashing"} 2$`, `_serving_copies{state="crashing"} 1$`,
		`_recent_crashes{state="unlucky"} 3$`, `_repeated_crashes{state="unlucky"} 0$`, `_serving_copies{state="unlucky"} 1$`,
		`_serving_copies{state="orphaned"} 0$`, `_serving_copies{state="resting"} 0$`, `_recent_crashes{state="deployed"} 0$`,
		`_standbys{state="lone"} 0$`, `_confirmation_seconds{state="slow"} (0\.[3-9]|[1-9])`,
	)
}

func TestStateHealth_DoctorNamesEachTrouble(t *testing.T) {
	t.Parallel()
	w, _, _ := playTroubles(t)

	report := w.await(w.doctor,
		`^finding stuck-lock: state "stuck" .* the copy web has locked it at main.put \(main.go:47\), and has ended. `+
			`kill the copy web \(process 7 on host\).*distgear state locks stuck --held`,
		`^finding crashing: state "crashing" .*exit code 2.*distgear state copies crashing --ended.*distgear state delete crashing PATH`,
		` no-copy: state "orphaned" .*exit code 2`, `^note no-copy: state "resting"`, `^note lone-copy: state "lone"`, ` slow: state "slow"`,
	)

	// On a busy machine, any state may be slow.
	if regexp.MustCompile(`(lock|crashing|copy|growing): state "(held|deployed|unlucky|paired)"`).MatchString(report) {
		t.Errorf("a false alarm:\n%s", report)
	}
}

// playGrowth lets one state grow every day, and another only on the first two. It returns a scrape of each day.
func playGrowth(t *testing.T) (w *ward, days []string) {
	h := newProgramHub(t, false)
	w = newWard(t, h.run)
	leaking, filled, now := w.join("leaking"), w.join("filled"), time.Now()

	const piece, piecesInADay = 256 << 10, 6
	for day := range 5 {
		for i := day * piecesInADay; i < (day+1)*piecesInADay; i++ {
			more := heaptest.Records{}.Change(textRoot, heaptest.Numbers(uint64(i*piece), bytes.Repeat([]byte("x"), piece))).Commit()
			if leaking.commit(more); day < 2 {
				filled.commit(more)
			}
		}

		for range 24 {
			now = now.Add(time.Hour)
			testkit.Eventually(t, "a sample", func() bool { return h.SampleSizesAt(t.Context(), now) })
			if day == 4 {
				break
			}
		}
		days = append(days, w.scrape())
	}
	return w, days
}

func TestStateHealth_DoctorNotesGrowth(t *testing.T) {
	t.Parallel()
	w, _ := playGrowth(t)
	if report := w.await(w.doctor, `^note growing: state "leaking"`); strings.Contains(report, `growing: state "filled"`) {
		t.Errorf("a false alarm:\n%s", report)
	}
}

func TestStateHealth_OutlivesATakeOver(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	var writer int
	testkit.Eventually(t, "a writer", func() bool {
		writer = slices.IndexFunc(hubs, (*hub.Hub).Writer)
		return writer >= 0
	})

	w := newWard(t, relay.Config{Hub: hubs[(writer+1)%3].URL(), Build: "one", TTL: 3 * testkit.TTL})
	w.crashInTurn("shop")
	w.keepLock(w.join("shop"), 1)

	hubs[writer].Close()
	w.scrape(`_recent_crashes{state="shop"} 3$`, `_serving_copies{state="shop"} 1$`, `_lock_waiters{state="shop",lock=".+"} 1$`)
}
