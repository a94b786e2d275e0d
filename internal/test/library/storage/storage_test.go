package storage_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/compat"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

var (
	echo = &distgear.Action[string, string]{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}

	// order succeeds immediately, unless its input is "void" or "unpaid".
	order = &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if in == "void" {
			return "", distgear.Permanent(errors.New("the order is void"))
		}
		if in != "unpaid" {
			return in, nil
		}
		_, err := r.Receive(ctx, "paid")
		return in, err
	}}

	checkout = &distgear.Event[string, string]{Name: "checkout", On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return order.Run(ctx, r, distgear.Any(), in)
	}}

	durableTasks = executor.Config{Durable: true}
)

// tryJoin joins with the handlers above. Unlike testcluster.Join, it does not ask for memory.
func tryJoin(ctx context.Context, t *testing.T, cfg distgear.Config) (*distgear.Node, error) {
	cfg.Logger, cfg.TTL, cfg.NoDirect = testcluster.Quiet(), testkit.TTL, true
	cfg.Handlers = append(cfg.Handlers, echo, order, checkout)
	n, err := distgear.Join(ctx, cfg)
	if err == nil {
		t.Cleanup(func() { n.Leave(context.Background()) })
	}
	return n, err
}

func join(ctx context.Context, t *testing.T, cfg distgear.Config) *distgear.Node {
	t.Helper()
	n, err := tryJoin(ctx, t, cfg)
	must.OK(t, err)
	return n
}

func errOf[T any](_ T, err error) error { return err }

// submitEachWay submits durable work in every way, and returns the errors.
func submitEachWay(ctx context.Context, n *distgear.Node) map[string]error {
	ex := durableTasks.New(n, "mail")
	errs := map[string]error{
		"Raise":     errOf(order.Raise(ctx, n, "desk")),
		"Submit":    errOf(executor.Submit(ctx, ex, echo, "a")),
		"InvokeAll": errOf(executor.InvokeAll(ctx, ex, echo, "a", "b")),
		"schedule":  schedule.EveryWith(ctx, n, "nightly", "@daily", order, "desk", schedule.Config{}),
		"RaiseIn":   shared.Atomically(ctx, n, func(tx *shared.Tx) error { return errOf(order.RaiseIn(ctx, tx, "desk")) }),
		"SubmitIn":  shared.Atomically(ctx, n, func(tx *shared.Tx) error { return errOf(executor.SubmitIn(ctx, tx, ex, echo, "a")) }),
	}

	f, err := checkout.Raise(ctx, n, "desk")
	if err == nil {
		_, err = f.Wait(ctx)
	}
	errs["a step of an ordinary run"] = err
	return errs
}

func TestDurableWork_IsStoredOrRefused(t *testing.T) {
	for name, c := range map[string]struct {
		hubDir, ownDir string
		isAlone        bool
		refusal        string
	}{
		"alone":                   {isAlone: true, refusal: `Dir: "data"`},
		"alone in memory":         {isAlone: true, ownDir: distgear.InMemory},
		"hub":                     {refusal: "--dir data"},
		"hub, and an unused Dir":  {ownDir: "unused", refusal: "--dir data"},
		"hub in memory":           {hubDir: hub.InMemory},
		"node that allows memory": {ownDir: distgear.InMemory},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				ctx, cfg := network.Context(), distgear.Config{Dir: c.ownDir}
				if !c.isAlone {
					cfg.Hub = join(ctx, t, distgear.Config{Serve: "127.0.0.1:0", Dir: c.hubDir}).HubURL()
				}
				n := join(ctx, t, cfg)

				for way, err := range submitEachWay(ctx, n) {
					isRefused := errors.Is(err, distgear.ErrInvalid) && strings.Contains(err.Error(), c.refusal)
					if c.refusal == "" && err != nil || c.refusal != "" && !isRefused {
						t.Errorf("%s: got %v, want a refusal with %q", way, err, c.refusal)
					}
				}
				must.OK(t, errOf(echo.Call(ctx, n, distgear.Any(), "what is not durable works")))
				if c.refusal == "" {
					return
				}

				ex := durableTasks.New(n, "mail")
				must.Fail(t, executor.Every(ctx, ex, "daily", "@daily", echo, "a"), distgear.ErrInvalid, c.refusal)
				for _, err := range executor.Map(ctx, ex, echo, slices.Values([]string{"a"})) {
					must.Fail(t, err, distgear.ErrInvalid, c.refusal)
				}
			})
		})
	}
}

func TestDurableWork_IsRefusedOverHTTP(t *testing.T) {
	n := join(t.Context(), t, distgear.Config{})
	response := httptest.NewRecorder()
	request := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/v1/events/order", strings.NewReader(`"desk"`))
	request.Header.Set("Content-Type", "application/json")
	gateway.New(n, gateway.Config{Logger: testcluster.Quiet()}).ServeHTTP(response, request)

	if response.Code != http.StatusBadRequest || !strings.Contains(response.Body.String(), "DISTGEAR_DIR=data") {
		t.Errorf("got %d %s", response.Code, response.Body)
	}
}

// fillDir returns a directory that a program without a hub has used.
func fillDir(t *testing.T, use func(n *distgear.Node) error) string {
	t.Helper()
	dir := t.TempDir()
	n := join(t.Context(), t, distgear.Config{Dir: dir})
	must.OK(t, use(n))
	must.OK(t, n.Leave(t.Context()))
	return dir
}

func TestDir_IsNotLeftBehind(t *testing.T) {
	ctx := t.Context()
	url := join(ctx, t, distgear.Config{Serve: "127.0.0.1:0", Dir: distgear.InMemory}).HubURL()

	for want, use := range map[string]func(n *distgear.Node) error{
		"open durable runs": func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) },
		`open tasks of executor "mail"`: func(n *distgear.Node) error {
			return errOf(executor.Submit(ctx, durableTasks.New(n, "mail"), echo, "a", executor.Delay(testkit.Patience)))
		},
		"failed runs": func(n *distgear.Node) error {
			_, _ = must.Raise(t, n, order, "void").Wait(ctx)
			return nil
		},
		"schedules": func(n *distgear.Node) error {
			return schedule.EveryWith(ctx, n, "yearly", "@yearly", order, "desk", schedule.Config{})
		},
		`the map "stock"`:       func(n *distgear.Node) error { return shared.NewMap[string, int](n, "stock").Store(ctx, "desk", 1) },
		`the latch "ready"`:     func(n *distgear.Node) error { return errOf(shared.NewLatch(n, "ready", 1).CountDown(ctx, "a")) },
		`the wait group "jobs"`: func(n *distgear.Node) error { return shared.NewWaitGroup(n, "jobs").Add(ctx, 1) },
		`"schema"`: func(n *distgear.Node) error {
			return shared.NewOnce(n, "schema").Do(ctx, func(context.Context) error { return nil })
		},
	} {
		dir := fillDir(t, use)
		must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Hub: url, Dir: dir})), distgear.ErrInvalid, want, "distgear hub --dir "+dir)
	}
}

func TestDir_WithTheStateOfCopiesIsNotLeftBehind(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	compat.Unpack(t, "../../compat/testdata/copies/state-2.tgz", dir)

	url := join(ctx, t, distgear.Config{Serve: "127.0.0.1:0", Dir: distgear.InMemory}).HubURL()
	must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Hub: url, Dir: dir})), distgear.ErrInvalid, "has the state")
}

func TestDir_BesideAHubIsHarmless(t *testing.T) {
	ctx := t.Context()
	serve := func(dir string) string { return join(ctx, t, distgear.Config{Serve: "127.0.0.1:0", Dir: dir}).HubURL() }

	ended := fillDir(t, func(n *distgear.Node) error { return errOf(must.Raise(t, n, order, "desk").Wait(ctx)) })
	open := fillDir(t, func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid", distgear.ID("o-1"))) })
	copied := filepath.Join(t.TempDir(), "copy")
	must.OK(t, os.CopyFS(copied, os.DirFS(open)))

	onCopy := serve(copied)
	join(ctx, t, distgear.Config{Hub: onCopy, Dir: ended})
	join(ctx, t, distgear.Config{Hub: onCopy, Dir: open})
	n := join(ctx, t, distgear.Config{Hub: serve(open), Dir: open})
	must.OK(t, n.TellRun(ctx, "o-1", distgear.Signal{Name: "paid"}))
}

func TestDir_UsedAfterItsCopyIsNotLeftBehind(t *testing.T) {
	ctx := t.Context()
	use := func(cfg distgear.Config, item string) {
		n := join(ctx, t, cfg)
		must.OK(t, errors.Join(shared.NewMap[string, int](n, "stock").Store(ctx, item, 1), n.Leave(ctx)))
	}
	restore := func(from, to string) error {
		return errOf(hub.Restore(ctx, from, to, hub.RestoreConfig{Logger: testcluster.Quiet()}))
	}

	for name, move := range map[string]func(from, to string) error{
		"cp":      func(from, to string) error { return os.CopyFS(to, os.DirFS(from)) },
		"restore": restore,
	} {
		t.Run(name, func(t *testing.T) {
			dir, moved := t.TempDir(), filepath.Join(t.TempDir(), "moved")
			use(distgear.Config{Dir: dir}, "desk")
			must.OK(t, move(dir, moved))
			use(distgear.Config{Dir: moved, Serve: "127.0.0.1:0"}, "lamp")
			beside := distgear.Config{Dir: dir, Hub: join(ctx, t, distgear.Config{Dir: moved, Serve: "127.0.0.1:0"}).HubURL()}
			join(ctx, t, beside)

			use(distgear.Config{Dir: dir}, "chair")
			for range 2 { // the first check changes nothing
				must.Fail(t, errOf(tryJoin(ctx, t, beside)), distgear.ErrInvalid, `the map "stock"`, "used after")
			}
		})
	}

	t.Run("backup", func(t *testing.T) {
		backup, moved := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "moved")
		dir := fillDir(t, func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) })

		n := join(ctx, t, distgear.Config{Dir: dir, Serve: "127.0.0.1:0"})
		must.OK(t, hub.Backup(ctx, backup, hub.BackupConfig{URLs: n.HubURL(), Logger: testcluster.Quiet()}))
		must.OK(t, errors.Join(errOf(order.Raise(ctx, n, "unpaid")), n.Leave(ctx), restore(backup, moved)))

		url := join(ctx, t, distgear.Config{Dir: moved, Serve: "127.0.0.1:0"}).HubURL()
		must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Dir: dir, Hub: url})), distgear.ErrInvalid, "used after")
	})
}

func TestDir_StaysAcceptedOnlyIfItWasVerified(t *testing.T) {
	ctx := t.Context()
	verified := fillDir(t, func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) })
	usedAgain, moved := copyDir(t, verified), copyDir(t, verified)
	n := join(ctx, t, distgear.Config{Dir: usedAgain})
	must.OK(t, errors.Join(errOf(order.Raise(ctx, n, "unpaid")), n.Leave(ctx)))

	url := join(ctx, t, distgear.Config{Dir: moved, Serve: "127.0.0.1:0"}).HubURL()
	join(ctx, t, distgear.Config{Dir: verified, Hub: url})

	// A backup does not know the versions of the hub's directory.
	backup := filepath.Join(t.TempDir(), "backup")
	must.OK(t, hub.Backup(ctx, backup, hub.BackupConfig{URLs: url, Logger: testcluster.Quiet()}))
	url = join(ctx, t, distgear.Config{Dir: backup, Serve: "127.0.0.1:0"}).HubURL()

	join(ctx, t, distgear.Config{Dir: verified, Hub: url})
	must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Dir: usedAgain, Hub: url})), distgear.ErrInvalid, "open durable runs", "remove Dir")
}

// copyDir returns a copy of a directory. That of a directory in use is what a kill would leave.
func copyDir(t *testing.T, dir string) (copied string) {
	t.Helper()
	testkit.Eventually(t, "no file vanishes during the copy", func() bool {
		copied = t.TempDir()
		return os.CopyFS(copied, os.DirFS(dir)) == nil
	})
	return copied
}

func TestDir_OfAKilledProcessIsNotLeftBehind(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	n := join(ctx, t, distgear.Config{Dir: dir, Serve: "127.0.0.1:0"})
	stock := shared.NewMap[string, int](n, "stock")
	must.OK(t, stock.Store(ctx, "desk", 1))
	killedEarly := copyDir(t, dir)
	must.OK(t, stock.Store(ctx, "lamp", 1))
	killedLate := copyDir(t, dir)

	url := join(ctx, t, distgear.Config{Dir: copyDir(t, killedEarly), Serve: "127.0.0.1:0"}).HubURL()
	for range 2 { // the first check changes nothing
		join(ctx, t, distgear.Config{Dir: killedEarly, Hub: url})
		must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Dir: killedLate, Hub: url})), distgear.ErrInvalid, `the map "stock"`)
	}
}

func TestDir_OfOneHubOfThreeIsNotLeftBehind(t *testing.T) {
	ctx, three := t.Context(), filepath.Join(t.TempDir(), "three")
	source := fillDir(t, func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) })
	must.OK(t, errOf(hub.Restore(ctx, source, three, hub.RestoreConfig{Hubs: []string{"h0", "h1", "h2"}, Logger: testcluster.Quiet()})))

	hosts, dir := hostThree(t, three), filepath.Join(three, "h0")
	join(ctx, t, distgear.Config{Dir: source, Hub: hosts[1].HubURL()})
	join(ctx, t, distgear.Config{Dir: dir, Hub: hosts[1].HubURL()})
	must.OK(t, hosts[0].Leave(ctx))
	join(ctx, t, distgear.Config{Dir: dir, Hub: hosts[1].HubURL()})

	other := join(ctx, t, distgear.Config{Dir: distgear.InMemory, Serve: "127.0.0.1:0"}).HubURL()
	must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Dir: dir, Hub: other})), distgear.ErrInvalid, "open durable runs", "--one-of-three")
}

func TestDir_WithDataOneLevelDownIsRefused(t *testing.T) {
	used, outer := fillDir(t, func(*distgear.Node) error { return nil }), t.TempDir()
	must.OK(t, os.Rename(used, filepath.Join(outer, "data")))

	_, err := tryJoin(t.Context(), t, distgear.Config{Dir: outer})
	if err == nil || !strings.Contains(err.Error(), filepath.Join(outer, "data")) {
		t.Errorf("got %v", err)
	}
}

func TestJoin_RefusesSettingsThatWouldBeIgnored(t *testing.T) {
	for variable, cfg := range map[string]distgear.Config{"DISTGEAR_ENCRYPTION_KEY": {}, "DISTGEAR_PEERS": {}, "DISTGEAR_DIR": {Dir: distgear.InMemory}} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, "value")
			must.Fail(t, errOf(tryJoin(t.Context(), t, cfg)), distgear.ErrInvalid)
		})
	}
}

func TestAlone_WithAnIdentityStandsOnlyForItself(t *testing.T) {
	call := func(n *distgear.Node, on distgear.Target) error { return errOf(echo.Call(t.Context(), n, on, "")) }

	anyone := join(t.Context(), t, distgear.Config{})
	must.OK(t, errors.Join(call(anyone, distgear.On("db-1")), call(anyone, distgear.Any("zone=b"))))

	named, labelled := join(t.Context(), t, distgear.Config{Name: "web-1"}), join(t.Context(), t, distgear.Config{Labels: map[string]string{"zone": "a"}})
	t.Setenv("DISTGEAR_NAME", "web-1")
	t.Setenv("DISTGEAR_LABELS", "zone=a")
	assigned := join(t.Context(), t, distgear.Config{})

	must.OK(t, errors.Join(call(labelled, distgear.Any("zone=a")), call(assigned, distgear.Any("zone=a"))))
	for _, n := range []*distgear.Node{named, labelled, assigned} {
		must.OK(t, errors.Join(call(n, distgear.On(n.Name())), call(n, distgear.Any())))
		must.Fail(t, call(n, distgear.On("db-1")), distgear.ErrNoNode, "DISTGEAR_HUB")
		must.Fail(t, call(n, distgear.Any("zone=b")), distgear.ErrNoNode, "DISTGEAR_HUB")
	}
}

func TestDir_IsNotLeftBehindByAHubOnAnExternalNATS(t *testing.T) {
	ctx := t.Context()
	nats, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Memory, Logger: testcluster.Quiet()})
	must.OK(t, err)
	t.Cleanup(nats.Close)
	must.OK(t, join(ctx, t, distgear.Config{Serve: nats.URL()}).Leave(ctx)) // now NATS has a ledger

	dir := fillDir(t, func(n *distgear.Node) error { return errOf(order.Raise(ctx, n, "unpaid")) })
	must.Fail(t, errOf(tryJoin(ctx, t, distgear.Config{Serve: nats.URL(), Dir: dir})), distgear.ErrInvalid, "open durable runs")
}
