package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestServerTutorial runs the commands of docs/start/server.md in their order, and compares their output
// with the page.
func TestServerTutorial(t *testing.T) {
	testkit.Long(t, "it builds and runs the tutorial's program")
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skipf("the tutorial gives init a command with curl; install it, and run: %s", testkit.Command(t))
	}
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	page, err := os.ReadFile(filepath.Join(root, "docs", "start", "server.md"))
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(root, "examples", "unchanged", "shop", "main.go"))
	if err != nil {
		t.Fatal(err)
	}

	addrs := testkit.FreeAddrs(t, 4)
	freePorts := strings.NewReplacer("127.0.0.1:4222", addrs[0], "127.0.0.1:8422", addrs[1], "127.0.0.1:8081", addrs[2], "127.0.0.1:8082", addrs[3])
	commands := commandsOfPage(freePorts.Replace(string(page)))
	check := slices.IndexFunc(commands, func(c shownCommand) bool { return c.line == "distgear check ." })
	if check < 1 {
		t.Fatal("the page does not write the roots and check them")
	}

	sh := &tutorialShell{
		t: t, dir: t.TempDir(), hubAddr: addrs[0], gatewayAddr: addrs[1],
		env:  []string{"DISTGEAR_GATEWAY=http://" + addrs[1], fmt.Sprint("DISTGEAR_TTL=", testkit.TTL)},
		jobs: map[string]*tutorialJob{}, cookies: map[string][]*http.Cookie{},
	}
	sh.writeFile("main.go", string(source))
	runIn(t, sh.dir, "go mod init shop")

	for _, c := range commands {
		t.Log("$", c.line)
		sh.run(c)
	}
}

// A shownCommand is a line of a page that begins with "$ ", and the output that the page shows below it.
type shownCommand struct{ line, output string }

func commandsOfPage(page string) (commands []shownCommand) {
	inOutput := false
	for line := range strings.Lines(page) {
		switch {
		case strings.HasPrefix(line, "$ "):
			commands, inOutput = append(commands, shownCommand{line: strings.TrimSpace(line[2:])}), true
		case strings.HasPrefix(line, "```"):
			inOutput = false
		case inOutput:
			commands[len(commands)-1].output += line
		}
	}
	return commands
}

// These parts of the tutorial's output differ from run to run.
var (
	sessionID   = regexp.MustCompile(`"[A-Z2-7]{26}"`)
	stateSizes  = regexp.MustCompile(`(?m)^(shop +\d+ +true) +\d+ +\S+B +\S+B$`)
	rowsOfRoles = regexp.MustCompile(`(?m)^(wall +\d+ +true) +\d+ +\S+B +\S+B +`)
	movesOfLock = regexp.MustCompile(`(?m)^(main\.\S+ +sync\.RWMutex) +\d+ +\d+$`)
	rowsOfLocks = regexp.MustCompile(`(?m)(^.* MASKED MOVES\n)+`)
)

func maskVarying(output string) string {
	output = preparing.ReplaceAllString(output, "")
	output = sessionID.ReplaceAllString(output, `"ID"`)
	output = stateSizes.ReplaceAllString(output, "$1 MASKED SIZES")
	output = rowsOfRoles.ReplaceAllString(output, "$1 MASKED SIZES ")
	output = movesOfLock.ReplaceAllString(output, "$1 MASKED MOVES")

	// The locks are listed by their moves, so their order varies too.
	return rowsOfLocks.ReplaceAllStringFunc(output, func(rows string) string {
		return strings.Join(slices.Sorted(strings.Lines(rows)), "")
	})
}

// pattern returns a regular expression for the start of the masked output. A line "…" stands for any lines.
func (c shownCommand) pattern() string {
	return `^` + strings.ReplaceAll(regexp.QuoteMeta(maskVarying(c.output)), "…\n", `(?:.*\n)*`)
}

// A tutorialShell interprets the few kinds of command that the tutorial has. Where a reader would take a moment to type, it waits for the last command's effect.
type tutorialShell struct {
	t                    *testing.T
	dir                  string
	env                  []string
	hubAddr, gatewayAddr string
	jobs                 map[string]*tutorialJob   // running, by the variable that has the process ID
	cookies              map[string][]*http.Cookie // by the name of curl's file
}

// A tutorialJob is a hub or a shop that a command with "&" has started.
type tutorialJob struct {
	*background
	shown  shownCommand
	addr   string // where it listens
	isHub  bool
	isCopy bool
}

var shellWord = regexp.MustCompile(`(?:'[^']*'|\S)+`)

func (sh *tutorialShell) run(c shownCommand) {
	words := shellWord.FindAllString(c.line, -1)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, "'", "")
	}
	last := len(words) - 1

	var output string
	switch {
	case strings.HasSuffix(c.line, "=$!") && words[last-1] == "&":
		sh.jobs[strings.TrimSuffix(words[last], "=$!")] = sh.startJob(c, words[:last-1])
		return
	case words[0] == "kill":
		sh.kill(strings.TrimPrefix(words[last], "$"), words[1] == "-9")
	case words[0] == "curl":
		output = sh.curl(words[1:])
	case words[0] == "echo" && words[last-1] == ">":
		sh.writeFile(words[last], strings.Join(words[1:last-1], " ")+"\n")
	case words[0] == "export":
		sh.env = append(sh.env, words[1])
	case words[0] == "unset":
		sh.env = slices.DeleteFunc(sh.env, func(entry string) bool { return strings.HasPrefix(entry, words[1]+"=") })
	case words[0] == "go", words[0] == "distgear":
		process := startBackgroundIn(sh.t, sh.dir, sh.env, words...)
		process.expect(0)
		output = process.String()
	default:
		sh.t.Fatalf("the test cannot interpret %q", c.line)
	}
	sh.compare(c, output)
}

func (sh *tutorialShell) compare(c shownCommand, output string) {
	if !regexp.MustCompile(c.pattern() + `$`).MatchString(maskVarying(output)) {
		sh.t.Fatalf("%s has printed:\n%s\nThe page shows:\n%s", c.line, output, c.output)
	}
}

func (sh *tutorialShell) writeFile(name, content string) {
	if err := os.WriteFile(filepath.Join(sh.dir, name), []byte(content), 0o600); err != nil {
		sh.t.Fatal(err)
	}
}

// startJob starts a hub or a shop, and waits until it listens and has printed what the page shows.
func (sh *tutorialShell) startJob(c shownCommand, args []string) *tutorialJob {
	job := &tutorialJob{shown: c, addr: args[len(args)-1], isHub: args[1] == "hub"}
	if job.isHub {
		args, job.addr = append(args, "--listen", sh.hubAddr, "--http", sh.gatewayAddr), sh.gatewayAddr
	} else {
		job.isCopy = slices.Contains(sh.env, "DISTGEAR_HUB=nats://"+sh.hubAddr)
	}
	job.background = startBackgroundIn(sh.t, sh.dir, sh.env, args...)

	shown := regexp.MustCompile(c.pattern())
	testkit.Eventually(sh.t, c.line+" prints what the page shows", func() bool { return shown.MatchString(maskVarying(job.String())) })
	testkit.Eventually(sh.t, c.line+" listens", job.listens)
	return job
}

func (j *tutorialJob) listens() bool {
	conn, err := net.Dial("tcp", j.addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// kill signals a job, and waits until its port is free and, if it was a copy, until the hub has noticed its end.
func (sh *tutorialShell) kill(variable string, hard bool) {
	job := sh.jobs[variable]
	if job == nil {
		sh.t.Fatalf("$%s names no running process", variable)
	}
	delete(sh.jobs, variable)

	signal := syscall.SIGTERM
	if hard {
		signal = syscall.SIGKILL
	}
	if err := job.cmd.Process.Signal(signal); err != nil {
		sh.t.Fatalf("%s: %v", job.shown.line, err)
	}
	testkit.Receive(sh.t, job.shown.line+" exits", job.exited)
	testkit.Eventually(sh.t, job.addr+" is free", func() bool { return !job.listens() })

	// The page leaves out the hub's log, but a shop must have printed nothing more.
	if !job.isHub {
		sh.compare(job.shown, job.String())
	}
	if job.isCopy {
		testkit.Eventually(sh.t, "the hub counts only the running copies", sh.hubCountsRunningCopies)
	}
}

func (sh *tutorialShell) hubCountsRunningCopies() bool {
	running := 0
	for _, job := range sh.jobs {
		if job.isCopy {
			running++
		}
	}

	var list listResponse
	if err := json.Unmarshal([]byte(sh.curl([]string{sh.gatewayAddr + "/v1/states"})), &list); err != nil {
		sh.t.Fatal(err)
	}
	return len(list.States) == 1 && list.States[0].Copies == running
}

// curl makes the request that curl would make with these arguments, and returns the body of the response.
func (sh *tutorialShell) curl(args []string) string {
	flags := flag.NewFlagSet("curl", flag.ContinueOnError)
	flags.Bool("s", false, "show no progress")
	method := flags.String("X", http.MethodGet, "method")
	sendCookies, saveCookies := flags.String("b", "", "file of cookies to send"), flags.String("c", "", "file for received cookies")
	if err := flags.Parse(args); err != nil || flags.NArg() != 1 {
		sh.t.Fatalf("the test cannot interpret curl %q", args)
	}

	request, err := http.NewRequestWithContext(sh.t.Context(), *method, "http://"+flags.Arg(0), nil)
	if err != nil {
		sh.t.Fatal(err)
	}
	for _, cookie := range sh.cookies[*sendCookies] {
		request.AddCookie(cookie)
	}

	// Each curl has a connection of its own. One that was kept would belong to a shop that has been killed since.
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.Patience}
	response, err := client.Do(request)
	if err != nil {
		sh.t.Fatal(err)
	}
	defer response.Body.Close()
	if *saveCookies != "" {
		sh.cookies[*saveCookies] = response.Cookies()
	}

	body, err := io.ReadAll(response.Body)
	if err != nil {
		sh.t.Fatal(err)
	}
	return string(body)
}
