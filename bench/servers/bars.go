package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gorilla/websocket"
)

// A measurement runs specimen/, debtor/ or bigcache, and prints figures. It returns an error for a wrong answer,
// and never for a slow one.
type measurement struct {
	run         func(*bench) error
	count, size int           // the defaults of -n and -size
	lease       time.Duration // the default of -lease

	buildsDebtor bool
}

func measurements() map[string]measurement {
	return map[string]measurement{
		"faults":    {measureFaults, 20, 0, 2 * time.Second, false},
		"handover":  {measureHandovers, 5, 0, longLease, false},
		"takeover":  {measureTakeOvers, 5, 100_000, 3 * time.Second, false},
		"rounds":    {measureRounds, 1000, 0, longLease, false},
		"broadcast": {measureBroadcast, 500, 1000, longLease, false},
		"counting":  {measureCounting, 60_000, 10_000, longLease, false},

		"inheriting": {measureInheriting, 1, 100_000, longLease, true},
		"owing":      {measureOwing, 16_000, 0, longLease, true},
	}
}

// A bench is a site of the specimen, and its clients.
type bench struct {
	*site
	trial *trial
}

func measure(o options, m measurement) error {
	o.count, o.size, o.lease = cmp.Or(o.count, m.count), cmp.Or(o.size, m.size), cmp.Or(o.lease, m.lease)
	if m.buildsDebtor {
		if err := o.buildDebtors(); err != nil {
			return err
		}
	}
	s, err := openSite(o, launch{port: 8080, greeting: httpGreeting})
	if err != nil {
		return err
	}
	defer s.close()

	if err := m.run(&bench{s, newTrial(s, o.patience, o.dir)}); err != nil {
		fmt.Println("WRONG:", err)
		return errWrong
	}
	return nil
}

// load has clients call request again and again, and lets their connections break. Its result ends them.
func (b *bench) load(clients int, request func(client int) error) (stop func() error) {
	b.trial.disturbed.Store(true)
	var isOver atomic.Bool
	result := make(chan error)
	go func() {
		result <- worst(atOnce(clients, func(client int) error {
			for !isOver.Load() {
				err := request(client)
				if b.trial.excuse(err) != nil {
					return err
				}
				if err != nil {
					time.Sleep(10 * time.Millisecond)
				}
			}
			return nil
		}))
	}()

	return func() error {
		isOver.Store(true)
		defer b.trial.client.CloseIdleConnections()
		return <-result
	}
}

// awaitAnswers waits until the clients have had n more answers.
func (b *bench) awaitAnswers(n int64) error {
	goal := b.trial.answered.Load() + n
	return eventually(b.patience, func() error {
		if b.trial.answered.Load() < goal {
			return errors.New("the clients get no answers")
		}
		return nil
	})
}

// askWhoServes returns the number of the copy that answers at an address.
func (b *bench) askWhoServes(i int) (int, error) {
	_, text, err := b.get("http://" + b.address(i) + "/copy")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(text)
}

func (b *bench) findActive() (int, error) { return b.askWhoServes(0) }

// awaitSuccessor returns at the first answer of another copy than the old one.
func (b *bench) awaitSuccessor(old int) error {
	for end := time.Now().Add(b.lease + b.patience); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		if active, err := b.askWhoServes((old + 1) % copies); err == nil && active != old {
			return nil
		}
	}
	return fmt.Errorf("no copy takes over from copy %d", old)
}

func median(values []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(values))[len(values)/2].Round(time.Millisecond)
}

func spread(values []time.Duration) string {
	return fmt.Sprintf("median %v, longest %v", median(values), slices.Max(values).Round(time.Millisecond))
}

// measureHandovers moves the role by the command, and then by SIGTERM. Each request has a new connection. A
// balancer would not choose a copy that is being stopped, so with SIGTERM the clients use only the standbys.
func measureHandovers(b *bench) error {
	if err := b.start(0, allCopies...); err != nil {
		return err
	}

	var counts uniqueSet
	for _, way := range []string{"the command", "SIGTERM"} {
		var refused atomic.Int64
		var waits []time.Duration
		b.trial.answered.Store(0)
		b.trial.broken.Store(0)

		for range b.count {
			old, err := b.findActive()
			if err != nil {
				return err
			}
			targets := slices.DeleteFunc(slices.Clone(allCopies), func(i int) bool { return way == "SIGTERM" && i == old })

			longest := make([]time.Duration, 12)
			stopLoad := b.load(len(longest), func(client int) error {
				time.Sleep(rand.N(10 * time.Millisecond))
				began := time.Now()
				a, err := b.trial.sendTo(b.address(targets[client%len(targets)]), "POST /count", "", "Connection", "close")
				longest[client] = max(longest[client], time.Since(began))
				if errors.Is(err, syscall.ECONNREFUSED) {
					refused.Add(1)
				}
				if err != nil {
					fmt.Printf("%s %v\n", time.Now().Format("15:04:05.000"), err)
					return err
				}
				return counts.add("the count", a.body)
			})
			if err := errors.Join(b.handOver(old, way == "SIGTERM"), stopLoad()); err != nil {
				return err
			}
			waits = append(waits, slices.Max(longest))
		}

		fmt.Printf("%d handovers by %s: %d answers, %d connections refused, %d broken; the longest wait in each, with the drain: %s\n",
			b.count, way, b.trial.answered.Load(), refused.Load(), b.trial.broken.Load()-refused.Load(), spread(waits))
	}
	return nil
}

func (b *bench) handOver(old int, bySignal bool) error {
	move := flow{func() error { return b.operate("state", "handover", b.state()) }}
	if bySignal {
		move = flow{func() error { return b.stop(syscall.SIGTERM, old) }, func() error { return b.start(0, old) }}
	}
	serve := func() error { return b.awaitAnswers(100) }
	return flow{serve, move.run, func() error { return b.awaitSuccessor(old) }, b.awaitServing, serve}.run()
}

// measureTakeOvers kills the active copy, and then takes its machine off the network. Sixteen clients
// use random sessions, and write in every tenth request.
func measureTakeOvers(b *bench) error {
	if err := b.start(0, allCopies...); err != nil {
		return err
	}
	for made := 0; made < b.size; made += 1000 {
		if _, err := b.trial.expect(http.StatusOK, fmt.Sprint("POST /sessions/", min(1000, b.size-made)), ""); err != nil {
			return err
		}
	}

	for _, fault := range []string{"a kill", "a lost machine"} {
		var firsts, recoveries []time.Duration
		for range b.count {
			first, recovery, err := b.takeOver(fault != "a kill")
			if err != nil {
				return err
			}
			firsts, recoveries = append(firsts, first), append(recoveries, recovery)
		}
		fmt.Printf("%d sessions, a lease of %v, %d times %s: first answer: %s; 90 %% of the former rate: %s\n",
			b.size, b.lease, b.count, fault, spread(firsts), spread(recoveries))
	}
	return nil
}

// takeOver returns the times from the fault to the successor's first answer, and to the end of the first half second
// with 90 % of the former rate. The second is the patience if there is none.
//
// Each rate is measured at the copy that is active then. At a standby it would depend on which one takes over.
func (b *bench) takeOver(losesMachine bool) (first, recovery time.Duration, err error) {
	old, err := b.findActive()
	if err != nil {
		return 0, 0, err
	}
	if _, text, err := b.get("http://" + b.address(old) + "/sessions"); err != nil || text != strconv.Itoa(b.size) {
		return 0, 0, errors.Join(err, fmt.Errorf("%q of %d sessions are there", text, b.size))
	}

	const window = 500 * time.Millisecond
	answersIn := func(d time.Duration) int64 {
		before := b.trial.answered.Load()
		time.Sleep(d)
		return b.trial.answered.Load() - before
	}
	stopLoad := b.loadSessions(old)
	answersIn(window)
	former := answersIn(4*window) / 4

	// Requests to a lost machine would hang, so the clients stop first.
	if err := stopLoad(); err != nil {
		return 0, 0, err
	}
	if losesMachine {
		if err := ip("link set " + b.machines[old].link + " down"); err != nil {
			return 0, 0, err
		}
	}
	began := time.Now()
	b.running[old].cmd.Process.Kill()
	if err := b.awaitSuccessor(old); err != nil {
		return 0, 0, err
	}
	successor, err := b.askWhoServes((old + 1) % copies)
	if err == nil {
		err = b.useSession(successor)
	}
	if err != nil {
		return 0, 0, err
	}
	first = time.Since(began)

	stopLoad = b.loadSessions(successor)
	for isSlow := true; isSlow && recovery < b.patience; recovery = time.Since(began) {
		isSlow = answersIn(window) < former*9/10
	}

	return first, recovery, flow{
		stopLoad,
		func() error { return ip("link set " + b.machines[old].link + " up") },
		func() error { return b.awaitExit(old) },
		func() error { return b.start(0, old) },
	}.run()
}

func (b *bench) loadSessions(i int) (stop func() error) {
	return b.load(16, func(int) error { return b.useSession(i) })
}

func (b *bench) useSession(i int) error {
	id, method := rand.IntN(b.size), "GET"
	if rand.IntN(10) == 0 {
		method = "POST"
	}
	a, err := b.trial.sendTo(b.address(i), fmt.Sprint(method, " /session/", id), "")
	if err == nil && a.body != fmt.Sprint("customer ", id) {
		return a.unexpected()
	}
	return err
}

var roundsMetric = regexp.MustCompile(`(?m)^distgear_ledger_rounds_total\S* (\S+)$`)

// countRounds returns the hub's ledger rounds so far.
func (b *bench) countRounds() (float64, error) {
	_, text, err := b.get(b.gatewayURL() + "/metrics")
	match := roundsMetric.FindStringSubmatch(text)
	if match == nil {
		return 0, errors.Join(err, errors.New("the gateway has no metric of ledger rounds"))
	}
	return strconv.ParseFloat(match[1], 64)
}

// measureRounds counts ledger rounds while one client uses one mutex at all copies in turn.
func measureRounds(b *bench) error {
	if err := b.start(0, allCopies...); err != nil {
		return err
	}
	readRounds := func() (float64, error) {
		time.Sleep(2 * time.Second) // so that rounds which follow the last answer count too
		return b.countRounds()
	}

	before, err := readRounds()
	if err != nil {
		return err
	}
	for _, request := range []string{"POST /count", "GET /count"} {
		began := time.Now()
		for range b.count {
			if _, err := b.trial.expect(http.StatusOK, request, ""); err != nil {
				return err
			}
		}
		after, err := readRounds()
		if err != nil {
			return err
		}
		fmt.Printf("%d times %s: %.3f ledger rounds for each; %.0f in %.1f s\n", b.count, request, (after-before)/float64(b.count), after-before, time.Since(began).Seconds())
		before = after
	}

	after, err := readRounds()
	if err == nil {
		fmt.Printf("no request: %.0f ledger rounds in 2 s\n", after-before)
	}
	return err
}

// measureBroadcast has one of the clients speak, with eight messages in flight. With -plain it gives the rate to
// compare with.
func measureBroadcast(b *bench) error {
	if err := b.start(0, allCopies...); err != nil {
		return err
	}
	active, err := b.findActive()
	if err != nil {
		return err
	}

	var conns []*websocket.Conn
	closeAll := func() {
		for _, conn := range conns {
			conn.Close()
		}
	}
	defer closeAll()
	for range b.size {
		conn, _, err := websocket.DefaultDialer.Dial("ws://"+b.address(active)+"/ws", nil) //nolint:bodyclose // the dialer closes it
		if err != nil {
			return err
		}
		conns = append(conns, conn)
	}

	const inFlight = 8
	var speaking sync.Mutex
	speak := func(number int) {
		speaking.Lock()
		defer speaking.Unlock()
		if number < b.count {
			conns[0].WriteMessage(websocket.TextMessage, []byte(strconv.Itoa(number))) // the readers notice a failure
		}
	}

	cpuBefore := b.cpuTime()
	began, hearers := time.Now(), make([]atomic.Int64, b.count)
	for number := range inFlight {
		speak(number)
	}
	err = worst(atOnce(len(conns), func(i int) error {
		for number := range b.count {
			conns[i].SetReadDeadline(time.Now().Add(b.patience))
			if _, text, err := conns[i].ReadMessage(); err != nil || string(text) != strconv.Itoa(number) {
				return errors.Join(err, fmt.Errorf("client %d hears %q in place of message %d", i, text, number))
			}
			if hearers[number].Add(1) == int64(len(conns)) {
				speak(number + inFlight)
			}
		}
		return nil
	}))
	if err == nil {
		rate, cpu := float64(b.count)/time.Since(began).Seconds(), (b.cpuTime()-cpuBefore)/time.Duration(b.count)
		fmt.Printf("%d broadcasts to %d clients of %s: %.1f each second, and %v of CPU time for each, with the hub's\n",
			b.count, b.size, b.servedBy(), rate, cpu.Round(time.Microsecond))
	}
	return err
}
