//go:build linux && (amd64 || arm64)

package conformance

// This file kills copies of testdata/copies/chat under load. duties_clients_test.go has the clients and their books.

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/test/testkit"
)

var deathsOfCopies = flag.Int("deaths", 0, "how many copies TestInheriting_Deaths kills in each mode; 0 makes it a short sample")

const chatFolder = "testdata/copies/chat"

// chatTags has the build tag of the chat for each value of active.
var chatTags = map[string]string{"all": "locked", "one": "owned"}

func buildChat(t *testing.T, mode, release string) copiedServer {
	return buildCopiesWith(t, chatFolder, mode+".yaml", "-tags="+chatTags[mode]+","+release)
}

// After each death no ghost stays, and all rooms answer. Each code expires as often as its Stop and Reset have said,
// and not early. A round has ten deaths, of which one or two are of a copy within an inherited closure.
func TestInheriting_Deaths(t *testing.T) {
	t.Parallel()
	deaths, modes := *deathsOfCopies, []string{"all", "one"}
	if deaths == 0 {
		deaths, modes = testkit.Sized(5, 60), sample(t, 1, modes)
	}

	for _, mode := range modes {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c := newChatTrial(t, mode)
			for round := 0; c.deaths < deaths; round++ {
				c.runRound(round, min(deaths, c.deaths+10))
			}
			c.audit(true)

			t.Logf("%d deaths, of which within an inherited closure: %v; %d restarts of all copies, %d upgrades, %d copies stopped by SIGTERM",
				c.deaths, c.sprung, c.restarts, c.upgrades, c.stops)
			t.Log(c.books.summarize())
		})
	}
}

// The chat's settings are those of `distgear init`.
func TestInheriting_ChatHasTheSettingsOfInit(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	t.Parallel()
	tool := filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear")
	for _, mode := range []string{"all", "one"} {
		cmd := exec.CommandContext(t.Context(), tool, "init", "-print", "-tags="+chatTags[mode], ".")
		cmd.Dir, cmd.Stderr = chatFolder, t.Output()
		text, err := cmd.Output()
		must(t, err)
		file := filepath.Join(t.TempDir(), "distgear.yaml")
		must(t, os.WriteFile(file, text, 0o600))

		written, err := settings.OfFile(file)
		must(t, err)
		kept, err := settings.OfFile(filepath.Join(chatFolder, mode+".yaml"))
		must(t, err)
		if !reflect.DeepEqual(written.Copies, kept.Copies) {
			t.Errorf("%s.yaml is not what init writes:\n%s", mode, text)
		}
	}
}

// A chatTrial is three copies at a hub with a directory. Only the test's goroutine calls its methods. Clients share
// no field but addresses and books.
type chatTrial struct {
	t      *testing.T
	mode   string
	random *rand.Rand
	traps  string // the folder for springTrap

	server    copiedServer
	copies    [3]*runningCopy
	addresses [3]atomic.Pointer[string]
	books     chatBooks

	deaths, restarts, upgrades, stops int
	sprung                            map[string]int // the deaths of heirs, by the point of their trap
	trapsSet                          int
}

func newChatTrial(t *testing.T, mode string) *chatTrial {
	c := &chatTrial{t: t, mode: mode, random: rand.New(rand.NewPCG(testkit.Seed(t), 0)), traps: t.TempDir(), sprung: map[string]int{}}
	c.books.codes = map[string]expiries{}
	c.server = buildChat(t, mode, "first").withStateAt(newProgramHub(t, true).run)
	c.start(0, 1, 2)
	return c
}

func (c *chatTrial) runRound(round, goal int) {
	c.withLoad(round, func() {
		switch {
		case round%5 == 1:
			c.upgrade()
		case round%3 == 0:
			c.restartAll()
		}

		// A trap for a timer fails if the victim outlives the timer.
		for before := c.countSprung(); c.countSprung() < before+1+round%2; {
			c.killWithHeir()
		}
		for c.deaths < goal {
			c.awaitAnswers()
			victim := c.findVictim()
			c.kill(victim)
			c.start(victim)
			c.awaitInheritance()
		}
	})
	c.audit(false)
}

func (c *chatTrial) countSprung() (sum int) {
	for n := range maps.Values(c.sprung) {
		sum += n
	}
	return sum
}

func (c *chatTrial) start(slots ...int) {
	for _, i := range slots {
		c.server.options.Env = []string{fmt.Sprint("GOMAXPROCS=", 1+c.random.IntN(4)), fmt.Sprint("GOGC=", 20+c.random.IntN(100))}
		c.copies[i] = c.server.spawn(c.t, c.traps)
	}
	for _, i := range slots {
		c.copies[i].stdout.await(c.t, "\n")
		address, _, _ := strings.Cut(c.copies[i].stdout.String(), "\n")
		c.addresses[i].Store(&address)
	}
}

func (c *chatTrial) kill(slots ...int) {
	for _, i := range slots {
		c.withdraw(i)
		must(c.t, c.copies[i].process.Kill())
	}
	for _, i := range slots {
		c.awaitDeath(i)
	}
}

// withdraw keeps new clients from a copy, whose port may soon be another test's.
func (c *chatTrial) withdraw(slot int) { c.addresses[slot].Store(nil) }

func (c *chatTrial) awaitDeath(slot int) {
	c.copies[slot].awaitExit(c.t, 128+9)
	c.deaths++
	c.checkOutput(slot)
}

// checkOutput fails if a copy has crashed, or has warned of something that it could not keep whole.
func (c *chatTrial) checkOutput(slot int) {
	for line := range strings.Lines(c.copies[slot].stderr.String()) {
		if !slices.ContainsFunc(harmlessLines, func(text string) bool { return strings.Contains(line, text) }) {
			c.t.Fatalf("a copy has said:\n%s", &c.copies[slot].stderr)
		}
	}
}

// harmlessLines has what copies say of the deaths and upgrades themselves.
var harmlessLines = []string{
	"has died on taking over", "signal: terminated", "signal: killed", "has inherited work",
	"lacks main.release.note", "main.release.note is new", "a build without main.release.note",
}

// findVictim returns a random copy that serves.
func (c *chatTrial) findVictim() int { return c.findCopy(c.ask("pid")) }

func (c *chatTrial) findCopy(pid string) int {
	return slices.IndexFunc(c.copies[:], func(r *runningCopy) bool { return strconv.Itoa(r.process.Pid) == pid })
}

// ask sends a line to a random copy. A standby may still forward it to the dead one, so it may be sent again.
func (c *chatTrial) ask(line string) (answer string) {
	testkit.Eventually(c.t, "an answer to "+line, func() (ok bool) {
		c.stopIfFailed()
		client := dialChat(c.t, c.addresses[c.random.IntN(len(c.addresses))].Load())
		defer client.close()
		answer, ok = client.ask(line)
		return ok
	})
	return answer
}

func (c *chatTrial) stopIfFailed() {
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// killWithHeir kills a copy that owes a closure with a trap, which kills the first copy that inherits it. The name of
// the trap's file then proves that the heir has died within the closure.
func (c *chatTrial) killWithHeir() {
	c.awaitAnswers()
	kind := [][2]string{{"between", "enter %s hall"}, {"expiry", "issue %s 100"}, {"within", "watch %s"}, {"before", "enter %s hall"}, {"expiry", "invite %s 100"}}[c.trapsSet%5]
	point, id := kind[0], fmt.Sprint(kind[0], c.trapsSet)
	c.trapsSet++
	must(c.t, os.WriteFile(filepath.Join(c.traps, id), nil, 0o600))

	victim := c.findVictim()
	client := dialChat(c.t, c.addresses[victim].Load())
	defer client.close()
	name, ok := client.ask(fmt.Sprintf(kind[1], id))
	if !ok {
		c.t.Fatal("a connection has broken without a fault")
	}
	if point == "expiry" {
		c.books.expect(name, expiries{1, 1})
	}
	c.kill(victim)

	var springer string
	testkit.Eventually(c.t, "a copy runs the closure of "+name, func() bool {
		files, _ := filepath.Glob(filepath.Join(c.traps, id+"@*"))
		if len(files) > 0 {
			springer = processOf(files[0])
		}
		return springer != ""
	})
	if heir := c.findCopy(springer); heir != victim {
		c.withdraw(heir)
		c.awaitDeath(heir)
		c.sprung[point]++
		c.start(heir)
	}
	c.start(victim)
	c.awaitInheritance()
}

// processOf returns the ID at the end of a name.
func processOf(name string) string { return name[strings.LastIndex(name, "@")+1:] }

func (c *chatTrial) restartAll() {
	c.awaitAnswers()
	c.kill(0, 1, 2)
	c.start(0, 1, 2)
	c.awaitInheritance()
	c.restarts++
}

// upgrade replaces the copies one by one with the other build. It kills some, and stops the others.
func (c *chatTrial) upgrade() {
	c.upgrades++
	c.server.options.Binary = buildChat(c.t, c.mode, []string{"first", "second"}[c.upgrades%2]).options.Binary
	for i, old := range c.copies {
		c.awaitAnswers()
		if c.random.IntN(2) == 0 {
			c.kill(i)
		} else {
			c.withdraw(i)
			must(c.t, old.process.Signal(syscall.SIGTERM))
			testkit.Receive(c.t, "the exit of a stopped copy", old.exit)
			c.stops++
		}
		c.start(i)
		c.awaitInheritance()
	}
}

func (c *chatTrial) awaitAnswers() {
	goal := c.books.answers.Load() + 10 + c.random.Int64N(30)
	testkit.Eventually(c.t, "further answers", func() bool {
		c.stopIfFailed()
		return c.books.answers.Load() >= goal
	})
}

type chatCensus struct {
	Names, Members, Watchers, Overdue, Strays []string
	Online, Watching, Rooms, Goroutines       int
}

// awaitCensus waits until the server's census has no fault, which findFault describes.
func (c *chatTrial) awaitCensus(what string, findFault func(chatCensus) string) {
	var fault string
	defer func() {
		if fault != "" {
			c.t.Errorf("after %d deaths: %s", c.deaths, fault)
		}
	}()

	testkit.Eventually(c.t, what, func() bool {
		var census chatCensus
		must(c.t, json.Unmarshal([]byte(c.ask("census")), &census))
		if len(census.Strays) > 0 {
			c.t.Fatalf("these codes have expired once too often: %v", census.Strays)
		}
		fault = findFault(census)
		return fault == ""
	})
}

// awaitInheritance waits until nothing of a dead copy is left to do. So no closure meets the three deaths that would
// park it, however slow the machine is.
func (c *chatTrial) awaitInheritance() {
	c.awaitCensus("the ghosts go", func(census chatCensus) string {
		for table, names := range map[string][]string{"names": census.Names, "members": census.Members, "watchers": census.Watchers, "overdue codes": census.Overdue} {
			if i := slices.IndexFunc(names, func(name string) bool { return c.findCopy(processOf(name)) < 0 }); i >= 0 {
				return fmt.Sprintf("the %s have the ghost %s", table, names[i])
			}
		}
		return ""
	})
}

// audit checks the state while no client is connected. The last one waits for all codes.
func (c *chatTrial) audit(isLast bool) {
	c.stopIfFailed()
	c.awaitCensus("an empty chat", func(census chatCensus) string {
		c.books.settle(c.t, c.ask("settle"))
		goroutines := map[string]int{"one": census.Rooms}[c.mode]
		if !reflect.DeepEqual(census, chatCensus{Rooms: census.Rooms, Goroutines: goroutines}) {
			return fmt.Sprintf("all clients have left, and the census is %+v", census)
		}
		if isLast && len(c.books.codes) > 0 {
			return fmt.Sprintf("these codes have not expired: %v", c.books.codes)
		}
		return ""
	})

	if isLast {
		// A timer that fires after its code was settled gets a chance to show.
		testkit.Elapse(100 * time.Millisecond)
		c.awaitInheritance()
		for i := range c.copies {
			c.checkOutput(i)
		}
	}
}
