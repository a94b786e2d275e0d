package hub

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/test/testkit"
)

// startInstancesTogether starts hubs that wait for each other.
func startInstancesTogether(t *testing.T, configs ...Config) []*instance {
	hubs := make([]*instance, len(configs))
	var wg sync.WaitGroup
	for i, cfg := range configs {
		wg.Go(func() {
			cfg.TTL, cfg.Logger = testkit.TTL, slog.New(slog.DiscardHandler)
			h, err := startInstance(t.Context(), cfg)
			if err != nil {
				t.Error(err)
				return
			}
			hubs[i] = h
			t.Cleanup(h.Close)
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return hubs
}

// expectProblemsTravel checks that each hub reports the problems of all, and that it stops when they end.
func expectProblemsTravel(t *testing.T, hubs []*instance) {
	reportedByAll := func(want int) func() bool {
		return func() bool {
			return !slices.ContainsFunc(hubs, func(h *instance) bool {
				problems := h.status(t.Context(), nil).Problems
				return len(slices.DeleteFunc(problems, func(p ledger.Problem) bool { return p.Kind != "planted" || p.Detail != "a\nb" })) != want
			})
		}
	}

	for _, h := range hubs {
		h.problems.set("planted", ledger.Problem{Text: "wrong", Detail: "a\nb"})
	}
	testkit.Eventually(t, "each hub knows the problems of all", reportedByAll(len(hubs)))
	if supplies := hubs[0].status(t.Context(), nil).Supplies; len(supplies) != len(hubs) {
		t.Errorf("a hub knows the supplies %+v", supplies)
	}

	hubs[0].problems.set("planted")
	testkit.Eventually(t, "no hub reports the problem that has ended", reportedByAll(len(hubs)-1))
}

func TestReports_ThreeHubsWithRightsAndTLS(t *testing.T) {
	t.Parallel()
	dir, routes := t.TempDir(), testkit.FreeAddrs(t, 3)
	folder, err := certs.Issue(dir, certs.Request{Name: "hub", Hosts: []string{"127.0.0.1"}})
	if err = errors.Join(err, os.WriteFile(dir+"/rights.yaml", []byte("hubs: {may: hub, certificate: hub}\n"), 0o600)); err != nil {
		t.Fatal(err)
	}

	var configs []Config
	for i, route := range routes {
		configs = append(configs, Config{Listen: "127.0.0.1:0", Name: fmt.Sprint("h", i), Route: route, Peers: routes, TLS: folder, Rights: dir + "/rights.yaml"})
	}
	expectProblemsTravel(t, startInstancesTogether(t, configs...))
}

func TestReports_UnnamedHubsOnAnExternalNATS(t *testing.T) {
	t.Parallel()
	s, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Memory, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)

	first := startInstancesTogether(t, Config{URLs: s.URL()})
	expectProblemsTravel(t, append(first, startInstancesTogether(t, Config{URLs: s.URL()})...))
}

func TestReports_Expire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s problemSet
		s.others.store(hubReport{Sender: "h2", Problems: []ledger.Problem{{Hub: "h2"}}})
		<-time.After(hubReportLifetime)
		if len(s.ofAllHubs("h1")) != 1 {
			t.Error("the report has expired early")
		}
		<-time.After(time.Second)
		if problems := s.ofAllHubs("h1"); len(problems) != 0 {
			t.Errorf("a hub that is gone still has the problems %v", problems)
		}
	})
}

func TestProblems_AreBounded(t *testing.T) {
	problems := slices.Repeat([]ledger.Problem{{Detail: strings.Repeat("€", 1<<20), Warning: true}}, 100)
	problems[99].Warning = false
	var s problemSet
	s.set("many", problems...)

	got := s.list("h")
	if last := got[len(got)-1]; len(got) != maxProblemsOfKind+1 || last.Warning || !strings.Contains(last.Text, "92 more") {
		t.Errorf("%d problems, of which the last is %+v", len(got), last)
	}
	if detail := got[0].Detail; len(detail) > maxProblemDetail+len("…") || !utf8.ValidString(detail) {
		t.Errorf("a detail has %d bytes, or is not UTF-8", len(detail))
	}
}
