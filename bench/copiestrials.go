package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// A shopLoad is a workload of Callers clients. Each has Count sessions, and sends one request at a time.
type shopLoad struct {
	servers int
	writes  bool
	roams   bool // each request of a session goes to the next server

	oneActive bool // the copies have active: one, and two standbys stand beside the server
}

// A shopper is one client of a shopLoad.
type shopper struct {
	connections []*shopClient
	carts       []*cart
	requests    int
}

func (l shopLoad) measure(s *shopSite, sp spec, o options) (map[string]float64, error) {
	shoppers, err := l.prepare(s, sp, o)
	if err == nil && sp.Side == "distgear" && !sp.Three {
		_, err = s.store.Ask("run") // starts the hub's profile
	}
	if err != nil {
		return nil, err
	}

	serversBefore, storeBefore := s.cpuSeconds()
	began := time.Now()
	latencies, err := l.run(shoppers, sp.Window)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	servers, store := s.cpuSeconds()

	slices.Sort(latencies)
	n := float64(len(latencies))
	return map[string]float64{
		"rate": n / took.Seconds(), "p50": latencies[int(n*0.5)], "p99": latencies[int(n*0.99)],
		"cpu": (servers - serversBefore) / n, "store-cpu": (store - storeBefore) / n,
	}, nil
}

func (l shopLoad) start(s *shopSite, o options) error {
	if !l.oneActive || s.side != "distgear" {
		return s.startShops(o, l.servers)
	}

	bin, err := o.programs.buildShopRelease(s.side, "shop-active", "active: one\n", nil)
	for i := 0; i < 3 && err == nil; i++ {
		var server *shopServer
		if server, err = s.startServer(bin); err == nil {
			_, err = server.client.newCart() // so the first copy is active before the second starts
		}
	}
	return err
}

// prepare starts the servers, makes the sessions, and warms up.
func (l shopLoad) prepare(s *shopSite, sp spec, o options) ([]shopper, error) {
	if err := l.start(s, o); err != nil {
		return nil, err
	}
	connections := 1
	if l.roams {
		connections = l.servers
	}

	shoppers := make([]shopper, sp.Callers)
	err := eachClient(len(shoppers), func(i int) error {
		p := &shoppers[i]
		for j := range connections {
			c, err := s.dial(s.servers[(i+j)%l.servers])
			if err != nil {
				return err
			}
			p.connections = append(p.connections, c)
		}

		for range sp.Count {
			k, err := p.connections[0].newCart()
			if err != nil {
				return err
			}
			p.carts = append(p.carts, k)
		}
		return nil
	})
	if err == nil {
		_, err = l.run(shoppers, sp.Warm)
	}
	return shoppers, err
}

// run sends requests for a time, and at least one for each session and connection. It returns their latencies
// in seconds.
func (l shopLoad) run(shoppers []shopper, window time.Duration) ([]float64, error) {
	send := (*shopClient).showCart
	if l.writes {
		send = (*shopClient).addToCart
	}

	latencies, end := make([][]float64, len(shoppers)), time.Now().Add(window)
	err := eachClient(len(shoppers), func(i int) error {
		p := &shoppers[i]
		for began := time.Now(); began.Before(end) || len(latencies[i]) < len(p.carts)*len(p.connections); p.requests++ {
			pass := p.requests / len(p.carts)
			if err := send(p.connections[pass%len(p.connections)], p.carts[p.requests%len(p.carts)]); err != nil {
				return err
			}
			now := time.Now()
			latencies[i], began = append(latencies[i], now.Sub(began).Seconds()), now
		}
		return nil
	})
	return slices.Concat(latencies...), err
}

// countReadMessages counts all messages of the hub's NATS server. Those without requests renew the leases.
func countReadMessages(s *shopSite, sp spec, o options) (map[string]float64, error) {
	l := shopLoad{servers: 3, roams: true}
	shoppers, err := l.prepare(s, sp, o)
	if err != nil {
		return nil, err
	}

	conn, err := nats.Connect(s.store.Ready.URL)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Subscribe(">", func(*nats.Msg) {}); err != nil {
		return nil, err
	}
	rateDuring := func(work func()) float64 {
		conn.Flush()
		before, began := conn.Stats().InMsgs, time.Now()
		work()
		conn.Flush()
		return float64(conn.Stats().InMsgs-before) / time.Since(began).Seconds()
	}

	reading := rateDuring(func() { _, err = l.run(shoppers, 2*sp.Window) })
	return map[string]float64{"reading": reading, "idle": rateDuring(func() { time.Sleep(2 * sp.Window) })}, err
}

// measureKills kills copies that have used a session last, and so have the ownership token of its lock.
func measureKills(s *shopSite, sp spec, o options) (map[string]float64, error) {
	if err := s.startShops(o, 1); err != nil {
		return nil, err
	}
	survivor := s.servers[0].client
	k, err := survivor.newCart()
	if err != nil {
		return nil, err
	}

	var waits []float64
	for i := range sp.Count {
		if err := s.startShops(o, 1); err != nil {
			return nil, err
		}
		victim := s.servers[i+1]
		if err := victim.client.addToCart(k); err != nil {
			return nil, err
		}

		// Without the wait, the victim might still hand the token over.
		began := time.Now()
		victim.cmd.Process.Kill()
		victim.cmd.Wait()
		if err := survivor.addToCart(k); err != nil {
			return nil, err
		}
		waits = append(waits, time.Since(began).Seconds())
	}
	return map[string]float64{"median": median(waits), "longest": slices.Max(waits)}, nil
}

const (
	importBatch = 1000 // sessions in one request

	// copyMemory bounds the server itself. The rest of 256 MiB is for the processes that connect it to the hub.
	copyMemory = "DISTGEAR_MEMORY=160MiB"
)

// measureManySessions has one copy make the sessions and end, and another serve them.
func measureManySessions(s *shopSite, sp spec, o options) (map[string]float64, error) {
	bin, err := o.programs.buildNextShop()
	if err != nil {
		return nil, err
	}
	maker, err := s.startServer(bin, copyMemory)
	if err != nil {
		return nil, err
	}

	began := time.Now()
	for first := 0; first < sp.Count; first += importBatch {
		if err := maker.client.expect(fmt.Sprintf("POST /import/%d/%d", first, importBatch), "", ""); err != nil {
			return nil, fmt.Errorf("after %v: %w", time.Since(began), err)
		}
	}
	v := map[string]float64{"fill": float64(sp.Count) / time.Since(began).Seconds()}
	maker.stop()

	read := func(c *shopClient, session int) error {
		return c.expect("GET /profile", strconv.Itoa(session), `"0 `+strings.Repeat(fmt.Sprintf("%08d", session), 128)+`"`)
	}
	began = time.Now()
	joiner, err := s.startServer(bin, copyMemory)
	if err == nil {
		err = read(joiner.client, sp.Count/2)
	}
	if err != nil {
		return nil, err
	}
	v["start"], v["start-memory"] = time.Since(began).Seconds(), peakMiB(joiner.cmd)

	// A quarter of a million sessions is more than the copy may keep.
	sessions := rand.Perm(sp.Count)[:sp.Count/4]
	began = time.Now()
	err = eachClient(sp.Callers, func(i int) error {
		c, err := s.dial(joiner)
		for ; i < len(sessions) && err == nil; i += sp.Callers {
			err = read(c, sessions[i])
		}
		return err
	})
	v["rate"] = float64(len(sessions)) / time.Since(began).Seconds()
	v["memory"], v["hub-memory"] = peakMiB(joiner.cmd), peakMiB(s.store.Cmd)
	return v, err
}
