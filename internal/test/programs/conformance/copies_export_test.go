//go:build linux && (amd64 || arm64)

package conformance

// This file exports and imports what real copies have stored. With -reimport, every test that has a state of its own goes on
// with an import of it whenever a copy starts while no other runs.

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/hub/statedump"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

var (
	reimport = flag.Bool("reimport", false, "export and import each state whenever it has no copy, and at the end of its test")
	exportTo = flag.String("exports", "", "keep each export in this `folder`")
)

// exportState lets the hub work between the slices of an export. It returns nil for a state without roots.
func exportState(t *testing.T, h launch.ForCopies) []byte {
	var snapshot *coordinator.Snapshot
	hasRoots := true
	testkit.Eventually(t, "the end of a commit", func() bool {
		h.Operate(func(m *coordinator.Machine) {
			if hasRoots = m.HasRoots(); hasRoots {
				snapshot = m.Freeze(1 << 30)
			}
		})
		return snapshot != nil || !hasRoots
	})
	if !hasRoots {
		return nil
	}

	var file bytes.Buffer
	resume, stop := iter.Pull(func(yield func(struct{}) bool) {
		pause := func() error { yield(struct{}{}); return nil }
		if err := statedump.Export(snapshot, statedump.Origin{Name: "test"}, &file, pause); err != nil {
			t.Error("export:", err)
		}
	})
	defer stop()
	for goesOn := true; goesOn; {
		h.Operate(func(*coordinator.Machine) { _, goesOn = resume() })
	}
	h.Operate(func(*coordinator.Machine) { snapshot.Heap.Close() })

	if *exportTo != "" {
		_ = os.WriteFile(*exportTo+"/"+strings.ReplaceAll(t.Name(), "/", "-")+".jsonl", file.Bytes(), 0o600)
	}
	return file.Bytes()
}

// An importer is a statedump.Destination.
type importer struct {
	*coordinator.Machine
	process uint32
}

func (im *importer) Begin(lastCopy uint32) (uint32, error) {
	im.NumberAbove(lastCopy)
	im.process = im.Join()
	return im.process, nil
}

func (im *importer) Conclude(statedump.Summary) error { return nil }

func (im *importer) Send(frame []byte) error {
	for im.Receive(im.process, frame); im.Busy(); {
		im.Work()
	}
	if dismissals := im.TakeDismissals(); len(dismissals) > 0 {
		return fmt.Errorf("the hub refuses a frame: %s", dismissals[0].Text)
	}
	return nil
}

// importState returns a new hub with the state of a file, whose export must equal the file.
func importState(t *testing.T, file []byte) launch.ForCopies {
	h := launch.NewForCopies(new(launch.Options))
	h.Operate(func(m *coordinator.Machine) {
		im := &importer{Machine: m}
		if _, err := statedump.Import(bytes.NewReader(file), im); err != nil {
			t.Error("import:", err)
		}
		for m.Lose(im.process); m.Busy(); {
			m.Work()
		}
	})
	expectEqualExports(t, file, exportState(t, h))
	return h
}

// expectEqualExports leaves out what says where a file comes from. The order of a large map's entries means nothing.
func expectEqualExports(t *testing.T, before, after []byte) {
	t.Helper()
	linesOf := func(file []byte) []string {
		_, rest, _ := strings.Cut(withIDsFromZero(string(file)), `"clock":`)
		return slices.Sorted(strings.Lines(rest))
	}

	want, got := linesOf(before), linesOf(after)
	for i := range min(len(want), len(got)) {
		if want[i] != got[i] {
			t.Errorf("an export has\n%.2000s\nand that of its import\n%.2000s", want[i], got[i])
			return
		}
	}
	if len(want) != len(got) {
		t.Errorf("an export has %d lines, and that of its import %d", len(want), len(got))
	}
}

// withIDsFromZero takes away the offset that each export adds to its IDs. The first object has the lowest.
func withIDsFromZero(file string) string {
	first := regexp.MustCompile(`\n\{"id":(\d+)`).FindStringSubmatch(file)
	if first == nil {
		return file
	}
	lowest, _ := strconv.Atoi(first[1])

	ids := regexp.MustCompile(`(\n\{"id"|\n\{"in"|\{"\$ref"|\{"path":"[^"]*","id"):\d+`)
	return ids.ReplaceAllStringFunc(file, func(member string) string {
		digits := strings.LastIndex(member, ":") + 1
		id, _ := strconv.Atoi(member[digits:])
		return member[:digits] + strconv.Itoa(id-lowest)
	})
}

// A reimportingHub replaces its state by an import before it attaches a copy that finds no other.
type reimportingHub struct {
	t *testing.T

	mu      sync.Mutex
	hubs    []launch.ForCopies // the last is in use
	copies  int
	imports int
}

func (s copiedServer) withReimports(t *testing.T) copiedServer {
	h := &reimportingHub{t: t, hubs: []launch.ForCopies{s.hub}}
	t.Cleanup(func() {
		h.reimport()
		for _, imported := range h.hubs[1:] {
			imported.Close()
		}
	})
	s.options.Hub = h
	return s
}

func (h *reimportingHub) reimport() {
	if file := exportState(h.t, h.hubs[len(h.hubs)-1]); file != nil {
		h.hubs, h.imports = append(h.hubs, importState(h.t, file)), h.imports+1
	}
}

func (h *reimportingHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.copies == 0 {
		h.reimport()
	}
	link, err := h.hubs[len(h.hubs)-1].Attach(ctx, conn)
	if err != nil {
		return nil, err
	}

	h.copies++
	return &countedLink{link, sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.copies--
	})}, nil
}

type countedLink struct {
	launch.Link
	ended func()
}

func (l *countedLink) Lost() { l.Link.Lost(); l.ended() }
func (l *countedLink) Left() { l.Link.Left(); l.ended() }

// withImports returns a server with a new state, which the test must have had imported by its end.
func (s copiedServer) withImports(t *testing.T) copiedServer {
	if s = s.withNewState(t); !*reimport {
		s = s.withReimports(t)
	}
	s.options.Modes = []string{protocol.ModeVerify}

	h := s.options.Hub.(*reimportingHub)
	t.Cleanup(func() {
		if h.imports == 0 && !t.Failed() {
			t.Error("no copy has joined an imported state")
		}
	})
	return s
}

func TestCopies_ImportedStates(t *testing.T) {
	t.Parallel()
	for name, test := range sampleOfMap(t, 2, map[string]func(*testing.T){
		"roots": func(t *testing.T) {
			copiesShareTheirRoots(t, buildCopies(t, "testdata/copies/semantics").withImports(t))
		},
		"values":     importsKeepAllValues,
		"load":       exportsUnderLoadAreOfOneMoment,
		"statistics": anExportWaitsForAdditions,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// importsKeepAllValues lets two builds in turn verify and change an import of what the other has left.
func importsKeepAllValues(t *testing.T) {
	const dir = "testdata/copies/upgrades"
	first := buildCopies(t, dir).withImports(t)
	second := first
	second.options.Binary = buildCopies(t, dir, "-tags=second").options.Binary
	second.sharing.Renamed = []string{"main.cart.sum=main.cart.total", "main.retired=main.pensioned"}
	second.sharing.Dropped = []string{"main.cart.legacy"}
	second.sharing.Added = referencesOfSecond

	random, steps := rand.New(rand.NewPCG(testkit.Seed(t), 0)), 0
	for round := range testkit.Sized(3, 12) {
		c := []copiedServer{first, second}[round%2].start(t)
		if round == 0 {
			c.expect(t, "fill 600", "ok")
		}
		c.expect(t, "verify", fmt.Sprint(steps))
		c.expect(t, "count 599", "599")
		c.expect(t, "buy ann", fmt.Sprint(round+1))

		more := 100 + random.IntN(200)
		c.expect(t, fmt.Sprint("mutate ", more), "ok")
		steps += more
		c.kill(t)
	}
}

// startBank starts a copy of testdata/copies/bank, and returns a function that makes clients of it.
func startBank(t *testing.T, s copiedServer) (dial func() *lineClient) {
	address := testkit.FreeAddrs(t, 1)[0]
	s.spawn(t, address).stdout.await(t, "\n")

	at := new(runningCopy)
	_, _ = at.stdout.Write([]byte(address + "\n"))
	return func() *lineClient { return at.dial(t) }
}

func exportsUnderLoadAreOfOneMoment(t *testing.T) {
	bank := buildCopies(t, "testdata/copies/bank")
	bank.options.Modes = []string{protocol.ModeVerify}
	bank.hub = launch.NewForCopies(&bank.options)
	bank.options.Hub = bank.hub
	t.Cleanup(bank.hub.Close)

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for id, dial := range []func() *lineClient{startBank(t, bank), startBank(t, bank)} {
		client, random := dial(), rand.New(rand.NewPCG(testkit.Seed(t), uint64(id)))
		client.ask("read 0")
		clients.Go(func() {
			for serial := 1; ctx.Err() == nil; serial++ {
				from := random.IntN(9)
				client.ask(fmt.Sprintf("transfer %d %d %d %d %d", id, serial, 1+random.IntN(50), from, from+1+random.IntN(9-from)))
			}
		})
	}

	// An export counts if the state has changed while it ran.
	for overlapping := 0; overlapping < testkit.Sized(2, 10) && !t.Failed(); {
		before := bank.hub.Traffic().In.Frames
		file := exportState(t, bank.hub)
		if bank.hub.Traffic().In.Frames < before+3 {
			continue
		}
		overlapping++

		imported := bank
		imported.hub = importState(t, file)
		imported.options.Hub = imported.hub
		t.Cleanup(imported.hub.Close)

		answer, versions, money := startBank(t, imported)().ask("read 0 1 2 3 4 5 6 7 8 9"), 0, 0
		for account := range strings.SplitSeq(strings.TrimSuffix(answer, ";"), ";") {
			var version, balance int
			_, err := fmt.Sscanf(account, "%d:%d", &version, &balance)
			must(t, err)
			versions, money = versions+version, money+balance
		}
		if money != 1000 || versions%2 != 0 {
			t.Errorf("the imported accounts are %s", answer)
		}
	}
}

// A busy machine may delay any commit, so the test asks for the wait and not for the additions.
func anExportWaitsForAdditions(t *testing.T) {
	state := openKeptState(t, t.TempDir())
	buildCopies(t, "testdata/copies/statistics").withStateAt(state).start(t).expect(t, "request", "ok")
	post := startGateway(t, state)

	began := time.Now()
	var header struct{ At time.Time }
	must(t, json.NewDecoder(bytes.NewReader(post(state.Name+"/export", nil))).Decode(&header))
	if waited := header.At.Sub(began); waited < time.Second {
		t.Errorf("the moment of the export is only %v after its beginning", waited)
	}
}

// copyThroughGateway imports the export of a state at a real hub under another name.
func copyThroughGateway(t *testing.T, state relay.Config, name string) relay.Config {
	post := startGateway(t, state)
	file := post(state.Name+"/export", nil)
	post(name+"/import", file)
	expectEqualExports(t, file, post(name+"/export", nil))
	state.Name = name
	return state
}

// startGateway returns a function that posts to a route of states.
func startGateway(t *testing.T, state relay.Config) func(path string, body []byte) []byte {
	node, err := distgear.Join(t.Context(), distgear.Config{Hub: state.Hub, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { _ = node.Leave(context.Background()) })
	server := httptest.NewServer(gateway.New(node, gateway.Config{Logger: slog.New(slog.DiscardHandler)}))
	t.Cleanup(server.Close)

	return func(path string, body []byte) []byte {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL+"/v1/states/"+path, bytes.NewReader(body))
		must(t, err)
		response, err := server.Client().Do(request)
		must(t, err)
		defer response.Body.Close()

		answer, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode >= http.StatusBadRequest {
			t.Fatalf("%s: %s, %v", path, answer, err)
		}
		return answer
	}
}
