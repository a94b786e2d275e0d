package cli

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

// fastCompiler trades memory for time. In a fresh clone, the first build also prepares the woven Go.
const fastCompiler = "GOGC=400"

// TestBuiltCopies runs and kills copies of a file from `distgear build`. Every `go test` must include it.
func TestBuiltCopies(t *testing.T) {
	cases := map[string]func(*testing.T, string){
		"alone": builtCopyRunsAlone, "names": builtCopiesFindTheirState, "kills": killedCopiesFreeTheirLocks, "no hub": waitingCopyTakesSignals,
	}

	t.Parallel()
	file := filepath.Join(t.TempDir(), "counter-v2")
	startBackground(t, []string{"DISTGEAR_STATE=staging", fastCompiler}, "distgear", "build", "-C", "testdata/counter", "-buildvcs=false", "-o", file).expect(0)
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, file)
		})
	}
}

// startHubOfCopies returns the environment of copies at a durable hub. The hub confines them, so that a guard has
// to prove whose session it ends. No lease ends while a test waits.
func startHubOfCopies(t *testing.T) []string {
	const token = "the-token-of-the-servers"
	rights := filepath.Join(t.TempDir(), "rights.yaml")
	if err := os.WriteFile(rights, []byte("servers: {may: join, token: "+token+"}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	h, err := hub.Start(t.Context(), hub.Config{
		Listen: "127.0.0.1:0", Dir: t.TempDir(), Token: "secret", Rights: rights, TTL: testkit.TTL, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return []string{"DISTGEAR_HUB=" + h.URL(), "DISTGEAR_TOKEN=" + token, fmt.Sprint("DISTGEAR_LEASE=", 2*testkit.Patience), "GORACE=atexit_sleep_ms=0"}
}

func (b *background) expectOnly(code int, want string) {
	b.t.Helper()
	b.await(want)
	if b.expect(code); b.String() != want+"\n" {
		b.t.Errorf("it has printed more than %q", want)
	}
}

func builtCopyRunsAlone(t *testing.T, file string) {
	for _, memory := range []string{"", "64MiB"} {
		startBackground(t, []string{"DISTGEAR_MEMORY=" + memory}, file, "a").expectOnly(1, `start 1 ["a"] ""`)
	}
	for _, variable := range []string{"DISTGEAR_STATE", "DISTGEAR_RUN", "DISTGEAR_DURABLE"} {
		startBackground(t, []string{variable + "=true"}, file).expect(2, variable+" is set, but DISTGEAR_HUB is not")
	}
	startBackground(t, []string{"DISTGEAR_DURABLE=false"}, file).expect(0, "start 1")

	// What looks like a hub is not ignored in silence.
	startBackground(t, []string{"DISTGEAR_HUB="}, file).expect(0, "runs alone", "DISTGEAR_HUB is empty")
	startBackground(t, []string{"distgear_hub_url=127.0.0.1:1"}, file).expect(0, "runs alone", "distgear_hub_url is not read")
	for _, memory := range []string{"", "64MiB"} {
		const inFolder = `cd "$1" && printf 'state: a\r\nhub: 127.0.0.1:1\r\n' >distgear.yaml && exec "$0"`
		startBackground(t, []string{"DISTGEAR_MEMORY=" + memory}, "sh", "-c", inFolder, file, t.TempDir()).expect(0, "runs alone", "ignores hub in distgear.yaml")
	}

	// A file that has lost its end cannot tell whether it has roots.
	for _, variable := range []string{"DISTGEAR_STATE", "DISTGEAR_DURABLE"} {
		const shorten = `head -c -1 "$0" >"$1" && chmod +x "$1" && exec "$1"`
		startBackground(t, []string{variable + "=true"}, "sh", "-c", shorten, file, filepath.Join(t.TempDir(), "short")).expect(3, variable+" is set", "do not strip")
	}
}

func builtCopiesFindTheirState(t *testing.T, file string) {
	env := startHubOfCopies(t)
	startBackground(t, env, file).expect(0, `no state "counter" yet`, "start 1")
	startBackground(t, env, file, "{copy}", "", "-h").expectOnly(3, `start 2 ["{copy}" "" "-h"] ""`)
	startBackground(t, append(env, "DISTGEAR_STATE=other", "DISTGEAR_DURABLE=true"), file).expect(0, `no state "other" yet`, `start 1 [] ""`)
	startBackground(t, append(env, "DISTGEAR_RUN=other"), file, "a").expectOnly(1, `start 2 ["a"] ""`)
	startBackground(t, append(env, "DISTGEAR_STATE=other", "DISTGEAR_RUN=third"), file).expect(0, "name different states", `start 3 [] ""`)

	elsewhere := t.TempDir()
	if err := os.WriteFile(filepath.Join(elsewhere, "distgear.yaml"), []byte("roots: main.other\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	startBackground(t, env, "sh", "-c", `cd "$1" && exec "$0"`, file, elsewhere).expectOnly(0, `start 3 [] ""`)
}

func killedCopiesFreeTheirLocks(t *testing.T, file string) {
	env := startHubOfCopies(t)
	for i, victim := range []string{"launcher", "server", "group"} {
		holder := startBackground(t, env, "setsid", file, "hold")
		server, err := strconv.Atoi(holder.field("holding "))
		if err != nil {
			t.Fatal(err)
		}

		launcher, began := holder.cmd.Process.Pid, time.Now()
		if err := syscall.Kill(map[string]int{"launcher": launcher, "server": server, "group": -launcher}[victim], syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		next := startBackground(t, env, file, victim)
		next.await(fmt.Sprint("start ", i+1, " "))
		t.Logf("%s: another copy has started and got the lock within %v", victim, time.Since(began))
		next.expect(1)
	}

	terminated := startBackground(t, env, file, "hold")
	terminated.await("holding")
	_ = terminated.cmd.Process.Signal(syscall.SIGTERM)
	if terminated.expect(128 + int(syscall.SIGTERM)); strings.Contains(terminated.String(), "distgear") {
		t.Error("an ordinary end has got a message")
	}
}

func waitingCopyTakesSignals(t *testing.T, file string) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	waiting := startBackground(t, []string{"DISTGEAR_HUB=" + silent.Addr().String()}, file, "a")
	_ = silent.(*net.TCPListener).SetDeadline(time.Now().Add(testkit.Patience))
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()

	_ = waiting.cmd.Process.Signal(syscall.SIGTERM)
	waiting.expect(128 + int(syscall.SIGTERM))
}
