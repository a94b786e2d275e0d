package trial

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A bench runs a trial whose clients are the test itself. Its command waits for the exit code that the test gives it.
type bench struct {
	t       *testing.T
	config  Config
	front   string
	client  *http.Client
	signals chan os.Signal
	verdict *os.File // the pipe from which the command reads

	done chan struct{} // closed when exit and err are set
	exit int
	err  error

	mu     sync.Mutex
	output bytes.Buffer
}

func newBench(t *testing.T, mode string, faults ...Kind) *bench {
	t.Parallel()
	front, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	pipe := filepath.Join(dir, "verdict")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}

	b := &bench{t: t, front: front.Addr().String(), signals: make(chan os.Signal, 1), done: make(chan struct{})}
	if b.verdict, err = os.OpenFile(pipe, os.O_RDWR, 0); err != nil {
		t.Fatal(err)
	}
	b.client = &http.Client{Transport: &http.Transport{ExpectContinueTimeout: testkit.Patience}, Timeout: testkit.Patience}
	t.Cleanup(func() {
		b.client.CloseIdleConnections()
		_ = b.verdict.Close()
	})

	b.config = Config{
		Options: launch.Options{
			Binary: "/proc/self/exe", Args: []string{launch.CopyNumber, strings.ReplaceAll(mode, "DIR", dir), "127.0.0.1:0"},
			Env: append(os.Environ(), "GORACE=atexit_sleep_ms=0"), Dir: dir, Processes: 3, Lease: testkit.Patience, Stdout: b, Stderr: b,
		},
		Front: front, Command: `echo "testing $DISTGEAR_FRONT"; read code <verdict; exit $code`,
		Faults: faults, Seed: testkit.Seed(t), Repeat: "the same line", Signals: b.signals, Patience: testkit.Patience, Hold: testkit.Patience,
	}
	return b
}

func (b *bench) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.output.Write(data)
}

func (b *bench) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.output.String()
}

func (b *bench) launch() *bench {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(b.done)
		b.exit, b.err = Run(ctx, b.config)
	}()
	b.t.Cleanup(func() {
		cancel()
		if <-b.done; b.t.Failed() {
			b.t.Log(b)
		}
	})
	return b
}

// start returns when the command runs.
func (b *bench) start() *bench {
	b.launch().await("testing " + b.front)
	return b
}

func (b *bench) await(text string) {
	b.t.Helper()
	testkit.Eventually(b.t, "the trial prints "+text, func() bool { return strings.Contains(b.String(), text) })
}

// finish lets the command exit with a code.
func (b *bench) finish(code int) *bench {
	fmt.Fprintln(b.verdict, code)
	return b
}

func (b *bench) expect(exit int, texts ...string) {
	b.t.Helper()
	testkit.Receive(b.t, "the end of the trial", b.done)
	if b.exit != exit || b.err != nil {
		b.t.Errorf("the trial returns %d, %v, want %d", b.exit, b.err, exit)
	}
	for _, text := range texts {
		if !strings.Contains(b.String(), text) {
			b.t.Errorf("it has not printed %q", text)
		}
	}
}

// call sends a request. The client does not repeat a POST after a break.
func (b *bench) call(method, url string, body io.Reader, header ...string) (string, error) {
	if strings.HasPrefix(url, "/") {
		url = "http://" + b.front + url
	}
	request, _ := http.NewRequest(method, url, body)
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}
	response, err := b.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	return string(answer), err
}

func (b *bench) post(url string) string {
	b.t.Helper()
	answer, err := b.call("POST", url, nil)
	if err != nil {
		b.t.Error(err)
	}
	return answer
}

// A talk is a connection of a protocol with lines.
type talk struct {
	net.Conn
	lines *bufio.Reader
}

func (b *bench) dial() talk {
	conn, err := net.Dial("tcp", b.front)
	if err != nil {
		b.t.Fatal(err)
	}
	_ = conn.SetDeadline(time.Now().Add(testkit.Patience))
	b.t.Cleanup(func() { conn.Close() })
	return talk{conn, bufio.NewReader(conn)}
}

// say returns the next line, or "" if the connection has ended.
func (c talk) say(text string) string {
	fmt.Fprint(c, text)
	line, _ := c.lines.ReadString('\n')
	return strings.TrimSpace(line)
}

func TestTrial_SpreadsTheRequestsOfOneConnection(t *testing.T) {
	b := newBench(t, "http").start()
	for range 6 {
		b.post("/name")
	}
	b.finish(0).expect(0, "served 2 + 2 + 2 requests\n", "copy 2 | out of 2\n", "copy 3 | and more\n")
}

func TestTrial_CarriesAllFormsOfHTTP(t *testing.T) {
	b := newBench(t, "http").start()
	large := strings.Repeat("0\r\n\r\nGET / HTTP/1.1\r\n\r\n", 20_000)
	for _, c := range []struct {
		method, path string
		body         io.Reader
		header       []string
		want         string
	}{
		{"POST", "/echo", strings.NewReader(large), nil, large},
		{"POST", "/echo", io.MultiReader(strings.NewReader(large)), nil, large}, // in chunks
		{"POST", "/echo", strings.NewReader("late"), []string{"Expect", "100-continue"}, "late"},
		{"HEAD", "/name", nil, nil, ""},
		{"POST", "/empty?" + strings.Repeat("long", 3000), nil, []string{"Long", strings.Repeat("long", 3000)}, ""},
		{"POST", "/echo", strings.NewReader("last"), []string{"Connection", "close"}, "last"},
	} {
		if got, err := b.call(c.method, c.path, c.body, c.header...); got != c.want || err != nil {
			t.Errorf("%s %.20s %v gives %.40q, %v", c.method, c.path, c.header, got, err)
		}
	}

	pipelined := b.dial()
	fmt.Fprint(pipelined, "GET /empty HTTP/1.1\r\nHost: a\r\n\r\nGET /asked HTTP/1.0\r\n\r\n")
	if all, _ := io.ReadAll(pipelined); !regexp.MustCompile(`(?s)^HTTP/1.1 204.*HTTP/1.0 200.*127.0.0.1:0$`).Match(all) {
		t.Errorf("two requests at once get %q", all)
	}

	upgraded := b.dial()
	got := []string{upgraded.say("GET /upgrade HTTP/1.1\r\nHost: a\r\n\r\n"), upgraded.say(""), upgraded.say(""), upgraded.say("GET / HTTP/1.1\n")}
	if got[3] != "GET / HTTP/1.1" {
		t.Errorf("an upgraded connection gets %q", got)
	}
	b.finish(0).expect(0, "served 3 + 3 + 3 requests\n")
}

func TestTrial_FindsTheEndsOfRareMessages(t *testing.T) {
	b := newBench(t, "http").start()
	c := b.dial()
	fmt.Fprint(c, "POST /hints HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nTrailer: Sum\r\n\r\n1;a=b\r\nx\r\n0\r\nSum: 7\r\n\r\n",
		"GET /same HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "GET /asked HTTP/1.1\r\nHost: a\r\n\r\n")
	_ = c.Conn.(*net.TCPConn).CloseWrite()

	want := regexp.MustCompile(`(?s)^HTTP/1.1 103.*body\r\n0\r\nSum: 7\r\n\r\nHTTP/1.0 304.*HTTP/1.1 200.*127.0.0.1:0$`)
	if all, err := io.ReadAll(c); !want.Match(all) || err != nil {
		t.Errorf("the answers are %q, %v", all, err)
	}
	b.finish(0).expect(0, "served 1 + 1 + 1 requests\n")
}

func TestTrial_LetsTheServerJudgeAHeadWithoutAnEnd(t *testing.T) {
	b := newBench(t, "http")
	b.config.Hold = time.Millisecond
	if got := b.start().dial().say("GET / HTTP/1.1\r\nno header\r\nHost: a\r\n"); !strings.Contains(got, "400") {
		t.Errorf("the answer is %q", got)
	}
}

func TestTrial_FaultsBreakNoRequest(t *testing.T) {
	b := newBench(t, "http", Kill, Restart, Stop).start()
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for range 6 {
				b.post("/name")
			}
		})
	}
	clients.Wait()
	b.finish(0).expect(0, "fault 1: ")
}

func TestTrial_TheSeedGivesTheFaults(t *testing.T) {
	const requests = 12
	kinds := []Kind{Kill, Restart, Stop}
	b := newBench(t, "http", kinds...)
	b.config.Brief = testkit.Patience
	b.start()
	for range requests {
		b.post("/name")
	}
	b.finish(7).expect(7, "exited with code 7. No fault has broken a connection", "to repeat this: the same line")

	var want []string
	p := newPlan(b.config.Seed, kinds, 3)
	for n, steps := 1, 0; ; n++ {
		f := p.next()
		if steps += f.gap; steps >= requests {
			break
		}
		for i := range map[Kind]int{Kill: 1, Stop: 1, Restart: 3}[f.kind] {
			want = append(want, fmt.Sprintf("fault %d: %s copy %d", n, f.kind, (f.copy-1+i)%3+1))
		}
	}
	if got := regexp.MustCompile(`fault \d.*`).FindAllString(b.String(), -1); !slices.Equal(got, want) {
		t.Errorf("the faults are %q, want %q", got, want)
	}
}

func TestTrial_ClientsWaitForTheOnlyCopy(t *testing.T) {
	b := newBench(t, "http", Kill)
	b.config.Options.Processes = 1
	b.start()
	if first, _, third := b.post("/name"), b.post("/name"), b.post("/name"); first == third {
		t.Errorf("%s has outlived a kill", first)
	}
	b.finish(0).expect(0)
}

func TestTrial_PassesOverACopyThatRefuses(t *testing.T) {
	b := newBench(t, "http").start()
	b.post("/deaf")
	for range 4 {
		b.post("/name")
	}
	b.finish(0).expect(0, "served 1 + 2 + 2 requests")
}

func TestTrial_AFaultWaitsForAnOpenConnection(t *testing.T) {
	b := newBench(t, "greets", Kill).start()
	held := b.dial()
	if got := held.say(""); got != "hello" {
		t.Fatalf("the greeting is %q", got)
	}
	name := held.say("a\n")
	other := b.dial()
	other.say("")
	for range 5 {
		if got := held.say("a\n"); got != name || other.say("a\n") == "" || strings.Contains(b.String(), "fault 1") {
			t.Fatalf("a fault has hit a copy with a client: %q", got)
		}
	}

	held.Close()
	b.await("fault 1: kill copy " + name[:1])
	other.say("a\n")
	b.finish(0).expect(0)
}

func TestTrial_FaultsPassOverACopyThatKeepsAConnection(t *testing.T) {
	b := newBench(t, "http", Kill, Restart, Stop).start()
	events, err := b.client.Get("http://" + b.front + "/events")
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	name, _ := bufio.NewReader(events.Body).ReadString('\n')

	testkit.Eventually(t, "each kind of fault has happened", func() bool {
		b.post("/name")
		return strings.Contains(b.String(), "fault 4: ")
	})
	if hit := regexp.MustCompile(`fault \d+: \w+ copy ` + name[:1]).FindString(b.String()); hit != "" {
		t.Errorf("%q has broken the stream", hit)
	}
	b.finish(0).expect(0, "passed over a copy")
}

func TestTrial_AFaultFollowsTheEndOfAStreamedAnswer(t *testing.T) {
	b := newBench(t, "http", Stop)
	b.config.Options.Processes = 1
	events := b.start().dial()
	events.say("GET /events HTTP/1.1\r\nHost: a\r\n\r\n")
	b.post("/name")
	b.post("/name")

	events.Close()
	b.await("fault 1: stop")
	b.post("/name")
	b.finish(0).expect(0)
}

func TestTrial_ACutBreaksARequestAndSaysSo(t *testing.T) {
	b := newBench(t, "http", Cut).start()
	for range newPlan(b.config.Seed, b.config.Faults, 3).next().gap {
		b.post("/name")
	}
	if _, err := b.call("POST", "/hang", nil); err == nil || os.IsTimeout(err) {
		t.Errorf("the request ends with %v, want a break", err)
	}
	b.finish(1).expect(1, "fault 1: cut copy", "so the server may be correct")
}

func TestTrial_ProvesNothing(t *testing.T) {
	t.Parallel()
	t.Run("without clients", func(t *testing.T) {
		newBench(t, "http").start().finish(0).expect(ExitUnproven, "no client has come")
	})
	t.Run("at one copy", func(t *testing.T) {
		b := newBench(t, "lines").start()
		if c := b.dial(); c.say("GET one\r\n") != c.say("GET two\r\n") {
			t.Error("a connection has changed its copy")
		}
		b.finish(0).expect(ExitUnproven, "1 + 0 + 0 connections", "one copy has served all")
	})
	t.Run("without a fault", func(t *testing.T) {
		b := newBench(t, "lines", Kill).start()
		for range 3 {
			b.dial().say("a\n")
		}
		b.finish(0).expect(ExitUnproven, "0 kills", "no fault has happened")
	})
	t.Run("without one kind of fault", func(t *testing.T) {
		held := &trial{Config: Config{Faults: []Kind{Kill, Stop}}, tally: tally{served: []load{{requests: 1}}, faults: []Kind{Stop}, tested: 1}}
		if held.steps = ampleSteps; !strings.Contains(held.whyUnproven(), "no kill has happened") {
			t.Errorf("the doubt is %q", held.whyUnproven())
		}
	})
}

func TestTrial_DoesNotBlameTheServerWithoutCause(t *testing.T) {
	for want, happened := range map[string]tally{
		"no client has come":           {served: []load{{}}},
		"rule out a timeout":           {served: []load{{requests: 1}}, longestWait: 2 * notableWait},
		"so the server may be correct": {served: []load{{requests: 1}}, broken: 1},
	} {
		var output strings.Builder
		failed := &trial{Config: Config{Options: launch.Options{Stderr: &output}}, tally: happened}
		if exit := failed.judge(127, nil); exit != 127 || !strings.Contains(output.String(), want) {
			t.Errorf("the verdict is %d, %q, want %q", exit, &output, want)
		}
	}
}

func TestTrial_FailsForACopy(t *testing.T) {
	t.Parallel()
	t.Run("that ends by itself", func(t *testing.T) {
		b := newBench(t, "http").start()
		_, _ = b.call("POST", "/exit", nil)
		b.finish(0).expect(ExitFailed, "copy 1 has exited unexpectedly", "to repeat this")
	})
	t.Run("that does not come back", func(t *testing.T) {
		b := newBench(t, "once:DIR/started", Stop).start()
		for range 3 {
			_, _ = b.call("POST", "/name", nil)
		}
		b.finish(0).expect(ExitFailed, "has exited unexpectedly, with exit code 9")
	})
	t.Run("that crashes in its shutdown", func(t *testing.T) {
		newBench(t, "panics").start().finish(0).expect(ExitFailed, "has crashed while it was stopped")
	})
	t.Run("that never serves", func(t *testing.T) {
		b := newBench(t, "http")
		b.config.Options.Args, b.config.Patience = b.config.Options.Args[:2], time.Millisecond
		if testkit.Receive(t, "the end", b.launch().done); b.err == nil || !strings.Contains(b.err.Error(), "no TCP listener") || strings.Contains(b.String(), "testing") {
			t.Errorf("the trial returns %v", b.err)
		}
	})
}

func TestTrial_TakesTheServersPorts(t *testing.T) {
	b := newBench(t, "http", Kill)
	ports := testkit.FreeAddrs(t, 2)
	slices.SortFunc(ports, func(a, b string) int { return portOf(b) - portOf(a) })
	b.config.Options.Args = append(b.config.Options.Args, ports...)
	b.start()

	for range 2 {
		for at, want := range map[string]string{ports[0]: ports[0], ports[1]: ports[1], b.front: ports[1]} {
			if got := b.post("http://" + at + "/asked"); got != want {
				t.Errorf("%s leads to %s, want %s", at, got, want)
			}
		}
	}
	b.finish(0).expect(0)

	// A child of a parallel test has all sockets of this process until its exec.
	for _, at := range ports {
		testkit.Eventually(t, at+" is free again", func() bool {
			again, err := net.Listen("tcp", at)
			return err == nil && again.Close() == nil
		})
	}
}

func TestTrial_RefusesAPortThatAnotherHas(t *testing.T) {
	b := newBench(t, "http")
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()

	b.config.Options.Args = append(b.config.Options.Args, other.Addr().String())
	if testkit.Receive(t, "the end", b.launch().done); b.err == nil || !strings.Contains(b.err.Error(), "cannot take the address") {
		t.Errorf("the trial returns %v", b.err)
	}
}

func TestTrial_LeavesNoProcess(t *testing.T) {
	// One child lacks the mark, and one has left the group. Neither heeds a signal.
	const children = `trap '' INT TERM; env -i sleep 999 >&- 2>&- & a=$!; setsid sleep 999 >&- 2>&- & echo "children $a $!"; trap - INT TERM; `
	expectGone := func(b *bench, pids ...string) {
		for _, pid := range append(pids, regexp.MustCompile(`children (\d+) (\d+)`).FindStringSubmatch(b.String())[1:]...) {
			number, _ := strconv.Atoi(pid)
			testkit.Eventually(b.t, "process "+pid+" ends", func() bool { return isExiting(number) })
		}
	}

	t.Parallel()
	t.Run("after the command", func(t *testing.T) {
		b := newBench(t, "http")
		b.config.Command = children + b.config.Command
		_, server, _ := strings.Cut(b.start().post("/name"), "/")
		b.finish(3).expect(3)
		expectGone(b, server)
	})
	t.Run("after a signal", func(t *testing.T) {
		b := newBench(t, "http")
		b.config.Command = children + b.config.Command
		_, server, _ := strings.Cut(b.start().post("/name"), "/")
		b.signals <- syscall.SIGTERM
		b.expect(exitBySignal + int(syscall.SIGTERM))
		expectGone(b, server)
	})
	t.Run("after a timeout", func(t *testing.T) {
		b := newBench(t, "http")
		b.config.Timeout = time.Millisecond
		b.launch().expect(ExitFailed, "has not ended within 1ms")
	})
}
