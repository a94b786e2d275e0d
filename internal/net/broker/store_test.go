package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// What processes that were killed have left is dropped, and nothing that a process has, or is
// about to have.
func TestDropLeft(t *testing.T) {
	in := t.TempDir()
	old := time.Now().Add(-2 * abandonedAfter)
	dir := func(name string, locked bool, since time.Time) string {
		d := filepath.Join(in, name)
		if err := os.Mkdir(d, 0o700); err != nil {
			t.Fatal(err)
		}
		if locked {
			f, err := LockDir(d)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = f.Close() })
		}
		if err := os.Chtimes(d, since, since); err != nil {
			t.Fatal(err)
		}
		return d
	}
	left := dir(tempDirPrefix+"1", false, old)
	kept := []string{dir(tempDirPrefix+"2", true, old), dir(tempDirPrefix+"3", false, time.Now()), dir("another", false, old)}
	mine := dir(tempDirPrefix+"4", false, old)
	removeAbandonedDirs(mine)
	if _, err := os.Stat(left); !os.IsNotExist(err) {
		t.Errorf("what was left is there: %v", err)
	}
	for _, d := range append(kept, mine) {
		if _, err := os.Stat(d); err != nil {
			t.Error(err)
		}
	}
}

// A store whose limit was computed when the disk was nearly full takes records when there is room, without a restart.
func TestServer_StoreOutgrown(t *testing.T) {
	s := start(t, ServerConfig{Tier: Sync, Dir: t.TempDir(), nearlyFull: 2000})
	c, err := Dial(t.Context(), ConnConfig{Server: s, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	l, err := OpenLog(t.Context(), c, LogConfig{Name: "l", Subject: "l"})
	if err != nil {
		t.Fatal(err)
	}
	p, err := l.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	put := func(last uint64) error {
		stored := make(chan error, 1)
		if err := p.Append(last, make([]byte, 1500), func(_ uint64, err error) { stored <- err }); err != nil {
			return err
		}
		return <-stored
	}
	last := uint64(0)
	for err = put(last); err == nil; err = put(last) {
		last++
	}
	if !errors.Is(err, ErrStorage) || last > 2 {
		t.Fatalf("after %d records: %v", last, err)
	}
	if !s.StoreOutgrown() {
		t.Fatal("the room on the disk is not seen")
	}
	if err := s.Revive(); err != nil {
		t.Fatal(err)
	}
	if s.StoreOutgrown() {
		t.Error("it would be opened again for ever")
	}
	for err = put(last); errors.Is(err, ErrUnavailable); err = put(last) { // while it is opened
		if t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// The hub asks its server about a log at any time, also while the store is opened again. With
// -race, this test finds a question that reads what NATS is still setting up.
func TestServer_AskedWhileRevived(t *testing.T) {
	routes := testkit.FreeAddrs(t, 2)
	s := start(t, ServerConfig{Listen: "127.0.0.1:0", Tier: File, CallerSyncs: true, Dir: t.TempDir(), Cluster: &Cluster{Server: "s0", Listen: routes[0], Routes: routes}})

	revived := make(chan error, 1)
	go func() { revived <- s.Revive() }()
	for len(revived) == 0 {
		if s.Leads("l") || s.Full("l") {
			t.Error("the server has a log that was never made")
		}
	}
	if err := <-revived; err != nil {
		t.Fatal(err)
	}
}

// A disk can be full for days, and the store is then reopened every few seconds.
func TestServer_RevivedHandlesRequestsOnce(t *testing.T) {
	s := start(t, ServerConfig{Tier: File, Dir: t.TempDir()})
	for range 3 {
		if err := s.Revive(); err != nil {
			t.Fatal(err)
		}
	}

	if n := s.nats.SystemAccount().Interest("$JS.API.INFO"); n != 1 {
		t.Errorf("a request has %d dispatchers", n)
	}
	if _, err := dialClient(t, ConnConfig{Server: s}).nc.RequestWithContext(t.Context(), "$JS.API.INFO", nil); err != nil {
		t.Error(err)
	}
}

func TestServer_RevivedLeavesNoWorkers(t *testing.T) {
	// Goroutines inherit the label, which tells this server's from those of other tests.
	pprof.Do(t.Context(), pprof.Labels("server", "revived"), func(context.Context) {
		s := start(t, ServerConfig{Tier: File, Dir: t.TempDir()})
		for range 2 {
			if err := s.Revive(); err != nil {
				t.Fatal(err)
			}
		}
	})

	countWorkers := func() (n int) {
		var profile strings.Builder
		if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
			t.Fatal(err)
		}
		for stack := range strings.SplitSeq(profile.String(), "\n\n") {
			if strings.Contains(stack, `"revived"`) && strings.Contains(stack, "processJSAPIRoutedRequests") {
				count, _, _ := strings.Cut(stack, " @")
				c, _ := strconv.Atoi(count[strings.LastIndex(count, "\n")+1:])
				n += c
			}
		}
		return n
	}

	want := min(runtime.GOMAXPROCS(0), maxWorkers)
	testkit.Eventually(t, fmt.Sprint("the server has ", want, " workers"), func() bool { return countWorkers() == want })
}

// What clients are told of a server is what its user wrote, never an address that it found by itself.
func TestAdvertised(t *testing.T) {
	for _, c := range []struct {
		listen, route string
		routes        []string
		want          string
	}{
		{listen: "127.0.0.1:4222", route: "h1:6222"},
		{listen: ":4222", route: "h1.example:6222", want: "h1.example"},
		{listen: "0.0.0.0:4222", route: ":6222", routes: []string{"192.0.2.1:6222", "127.0.0.1:6222"}, want: "127.0.0.1"},
		{listen: "[::]:4222", route: "0.0.0.0:6222", routes: []string{"h2:6222", "s1:6222"}, want: "s1"},
		{listen: ":4222", route: ":6222", routes: []string{"192.0.2.1:6222"}},
	} {
		if got := advertisedHost(&ServerConfig{Listen: c.listen, Cluster: &Cluster{Server: "s1", Listen: c.route, Routes: c.routes}}); got != c.want {
			t.Errorf("%s, %s, %v: %q, want %q", c.listen, c.route, c.routes, got, c.want)
		}
	}
}
