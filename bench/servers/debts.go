package main

// This file measures inherited work: what it costs a request to owe it, and how long a copy takes to inherit much.

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	//go:embed debtor/main.go
	debtorSource string
	//go:embed debtor/distgear.yaml
	debtorSettings string // as `distgear init` writes them, with inherit last
)

// modes has the values of active. Mode i has the builds 2i, with inherit, and 2i+1, without it.
var modes = []string{"all", "one"}

func (o *options) buildDebtors() error {
	folder := filepath.Join(o.dir, "debtor")
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	if o.distgear == "" {
		o.distgear = filepath.Join(o.dir, "distgear")
		if out, err := exec.Command("go", "build", "-C", "..", "-o", o.distgear, "./cmd/distgear").CombinedOutput(); err != nil {
			return fmt.Errorf("run this in bench/, or give -distgear: %w: %s", err, out)
		}
	}

	write := func(name, text string) error { return os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644) }
	if err := errors.Join(write("go.mod", "module debtor\n\ngo 1.25.0\n"), write("main.go", debtorSource)); err != nil {
		return err
	}

	for _, mode := range modes {
		with := strings.Replace(debtorSettings, "active: all", "active: "+mode, 1)
		without, _, _ := strings.Cut(with, "inherit:")
		for _, settings := range []string{with, without} {
			if err := write("distgear.yaml", settings); err != nil {
				return err
			}
			file := filepath.Join(folder, fmt.Sprint("build", len(o.builds)))
			cmd := exec.Command(o.distgear, "build", "-buildvcs=false", "-o", file, ".")
			cmd.Dir = folder
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("distgear build: %w: %s", err, out)
			}
			o.builds = append(o.builds, file)
		}
	}
	return nil
}

// startAnew starts three copies of a build with a new hub, and returns one that serves. The old hub would collect
// the old state meanwhile.
func (b *bench) startAnew(build int) (serving int, err error) {
	b.trial.client.CloseIdleConnections()
	if err := b.reset(); err != nil {
		return 0, err
	}
	b.hub.signalAll(syscall.SIGKILL)
	<-b.hub.exited

	if err := errors.Join(os.RemoveAll(b.hubFolder()), b.startHub()); err != nil {
		return 0, err
	}
	if err := b.start(build, allCopies...); err != nil {
		return 0, err
	}
	return b.findActive()
}

// post sends a request to one copy, and demands success.
func (b *bench) post(i int, format string, args ...any) error {
	a, err := b.trial.sendTo(b.address(i), "POST "+fmt.Sprintf(format, args...), "")
	if err == nil && a.status != http.StatusOK {
		return a.unexpected()
	}
	return err
}

// A cost is that of one request.
type cost struct {
	rounds float64
	cpu    time.Duration // of the hub and all copies
}

// An owingLoad is the requests of one row.
type owingLoad struct {
	timer             string
	clients, requests int
}

// measureOwing compares a request that registers, defers and sets a timer with the same of a build without inherit.
// The figures are those of the turn with the median ratio. No timer fires meanwhile.
func measureOwing(b *bench) error {
	neighbour, err := b.openNeighbour()
	if err != nil {
		return err
	}
	defer neighbour.close()
	sides := [2]*bench{b, {neighbour, newTrial(neighbour, b.patience, neighbour.dir)}}

	for m, mode := range modes {
		for _, load := range []owingLoad{{"kept", 1, b.count / 5}, {"kept", 16, b.count}, {"discarded", 16, b.count}} {
			turns := make([][2]cost, 3)
			for i := range turns {
				if turns[i], err = compareVisits(sides, 2*m, load); err != nil {
					return err
				}
			}

			ratio := func(c [2]cost) float64 { return c[0].cpu.Seconds() / c[1].cpu.Seconds() }
			slices.SortFunc(turns, func(x, y [2]cost) int { return cmp.Compare(ratio(x), ratio(y)) })
			c := turns[len(turns)/2]
			fmt.Printf("active: %s, %s timers, clients: %d: ledger rounds %.3f, without inherit %.3f; CPU %.0f µs, without %.0f µs: %.2f times\n",
				mode, load.timer, load.clients, c[0].rounds, c[1].rounds, c[0].cpu.Seconds()*1e6, c[1].cpu.Seconds()*1e6, ratio(c))
		}
	}
	return nil
}

// compareVisits runs a build on the first side, and the next build on the second. The speed of a shared machine drifts by
// more than their difference within seconds, so the two get their requests in short bursts, in turn.
func compareVisits(sides [2]*bench, build int, load owingLoad) (costs [2]cost, err error) {
	var serving [2]int
	for i, b := range sides {
		if serving[i], err = b.startAnew(build + i); err != nil {
			return costs, err
		}

		// The hub keeps a map in another way once it is large.
		if err := b.visit(serving[i], load.timer, 16, 50); err != nil {
			return costs, err
		}
	}

	var before [2]cost
	for i, b := range sides {
		if before[i].rounds, err = b.countRounds(); err != nil {
			return costs, err
		}
		before[i].cpu = b.cpuTime()
	}

	const bursts = 20
	each := max(1, load.requests/load.clients/bursts)
	for burst := range 2 * bursts {
		i := (burst + 1) / 2 % 2 // neither side is always the first
		if err := sides[i].visit(serving[i], load.timer, load.clients, each); err != nil {
			return costs, err
		}
	}

	requests := bursts * each * load.clients
	for i, b := range sides {
		cpu := b.cpuTime() - before[i].cpu
		rounds, err := b.countRounds()
		if err != nil {
			return costs, err
		}
		costs[i] = cost{(rounds - before[i].rounds) / float64(requests), cpu / time.Duration(requests)}
	}
	return costs, nil
}

// visit has each client send some requests to one copy.
func (b *bench) visit(serving int, timer string, clients, each int) error {
	return worst(atOnce(clients, func(int) (err error) {
		for n := 0; n < each && err == nil; n++ {
			err = b.post(serving, "/visit?id=%d&timer=%s", b.trial.serial.Add(1), timer)
		}
		return err
	}))
}

// measureInheriting kills a copy that has -size timers and a tenth as many clients. At its death every hundredth timer
// is due, or each.
func measureInheriting(b *bench) error {
	var pace time.Duration
	for m, mode := range modes {
		for _, percent := range []int{1, 100} {
			var h inheritance
			err := errSlowFill
			for slack := time.Second; errors.Is(err, errSlowFill); slack *= 4 {
				h, err = b.bequeath(2*m, b.size*percent/100, slack, &pace)
			}
			if err != nil {
				return err
			}
			fmt.Printf("active: %s, %d timers, %d %% due: first answer %.3f s; longest wait %.3f s; all inherited %.2f s; CPU %.2f s\n",
				mode, b.size, percent, h.first.Seconds(), h.longest.Seconds(), h.all.Seconds(), h.cpu.Seconds())
		}
	}
	return nil
}

var errSlowFill = errors.New("the timers were due before all were set")

// An inheritance has the times from a kill to the first answer of a write, and until all clients are removed and all
// due timers have fired.
type inheritance struct {
	first, all time.Duration
	longest    time.Duration // that a request has waited meanwhile
	cpu        time.Duration // of the hub and the other copies
}

// bequeath gives a copy its clients and timers, and kills it when some of those are due. It must choose that moment before
// it sets them. So it keeps in pace how long a timer has lately taken to set.
func (b *bench) bequeath(build, due int, slack time.Duration, pace *time.Duration) (inheritance, error) {
	victim, err := b.startAnew(build)
	if err != nil {
		return inheritance{}, err
	}
	hangUp, err := b.connectListeners(victim, b.size/10)
	defer hangUp()
	if err != nil {
		return inheritance{}, err
	}

	setTimers := func(from, to int, deadline time.Time) error {
		began := time.Now()
		for id := from; id < to && time.Now().Before(deadline); id += 1000 {
			n := min(1000, to-id)
			if err := b.post(victim, "/codes?id=%d&n=%d&deadline=%d", id, n, deadline.UnixMilli()); err != nil {
				return err
			}
			if id-from > b.size/10 {
				*pace = time.Since(began) / time.Duration(id+n-from)
			}
		}
		return nil
	}
	if err := setTimers(due, b.size, time.Now().Add(24*time.Hour)); err != nil {
		return inheritance{}, err
	}
	deadline := time.Now().Add(slack + 2**pace*time.Duration(due))
	if err := setTimers(0, due, deadline); err != nil && time.Now().Before(deadline) { // afterwards it queues behind the timers
		return inheritance{}, err
	}

	// The copy stands still for its last moment, so that it fires no timer itself.
	const margin = 300 * time.Millisecond
	if time.Until(deadline) < margin {
		return inheritance{}, errSlowFill
	}
	time.Sleep(time.Until(deadline) - margin)
	dying := b.running[victim]
	processes := descendants(dying.cmd.Process.Pid)
	dying.signalAll(syscall.SIGSTOP)
	time.Sleep(time.Until(deadline))

	b.running[victim] = nil
	cpuBefore := b.cpuTime()
	dying.cmd.Process.Kill()
	for _, pid := range processes[1:] {
		syscall.Kill(pid, syscall.SIGCONT) // one of them reports the death to the hub
	}
	h, err := b.awaitHeir((victim+1)%copies, due)
	h.cpu = b.cpuTime() - cpuBefore
	return h, err
}

// connectListeners returns when the copy has registered the clients. Beyond 10 000, clients share sockets.
func (b *bench) connectListeners(i, clients int) (hangUp func(), err error) {
	var conns []net.Conn
	hangUp = func() {
		for _, conn := range conns {
			conn.Close()
		}
	}

	each := (clients + 9999) / 10_000
	for id := 0; id < clients; id += each {
		conn, err := net.DialTimeout("tcp", b.address(i), b.patience)
		if err != nil {
			return hangUp, err
		}
		conns = append(conns, conn)
		fmt.Fprintf(conn, "GET /listen?id=%d&n=%d HTTP/1.1\r\nHost: debtor\r\n\r\n", id, min(each, clients-id))
	}
	return hangUp, eventually(b.startPatience(), func() error {
		c, err := b.readCounts(i)
		if err == nil && c.clients != clients {
			return fmt.Errorf("%d of %d clients are registered", c.clients, clients)
		}
		return err
	})
}

type counts struct{ clients, codes, expired int }

func (b *bench) readCounts(i int) (c counts, err error) {
	a, err := b.trial.sendTo(b.address(i), "GET /counts", "")
	if err == nil {
		_, err = fmt.Sscan(a.body, &c.clients, &c.codes, &c.expired)
	}
	return c, err
}

// awaitHeir writes and reads at a survivor, until the dead copy's clients are gone and its due timers have fired.
func (b *bench) awaitHeir(survivor, due int) (h inheritance, err error) {
	began := time.Now()
	var last counts
	for progressed := began; time.Since(progressed) < b.startPatience()+time.Duration(b.size)*200*time.Microsecond; time.Sleep(20 * time.Millisecond) {
		asked := time.Now()
		err := b.post(survivor, "/visit?id=-1")
		if errors.Is(err, errBroken) && h.first == 0 {
			continue // a standby has forwarded it to the dead copy
		}
		if err != nil {
			return h, err
		}
		if h.first == 0 {
			h.first = time.Since(began)
		}
		h.longest = max(h.longest, time.Since(asked))

		c, err := b.readCounts(survivor)
		switch {
		case err != nil:
			return h, err
		case c.expired > due || c.codes+c.expired != b.size+1: // one code is that of the visits
			return h, fmt.Errorf("of %d codes %d were due; %d have expired, and %d are left", b.size+1, due, c.expired, c.codes)
		case c.clients == 0 && c.expired == due:
			h.all = time.Since(began)
			return h, nil
		case c != last:
			last, progressed = c, time.Now()
		}
	}
	return h, fmt.Errorf("%d clients stay, and %d of %d timers have fired", last.clients, last.expired, due)
}
