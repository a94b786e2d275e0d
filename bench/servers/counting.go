package main

// This file measures bigcache's server, whose reads count their hits in 1024 shards. The user builds it twice: with the
// settings of `distgear init` and those counters in statistics, and with go build.

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	cacheClients = 8
	scrapes      = 20
)

// A cacheFigures has what one side of the comparison costs.
type cacheFigures struct {
	first, later          cost // of a read: while the copies meet each key for the first time, and afterwards
	idleScrape, underLoad time.Duration
}

func measureCounting(b *bench) error {
	if len(b.builds) != 2 {
		return errors.New("counting needs two builds: that of distgear build, and then that of go build")
	}
	b.args = []string{"-port", fmt.Sprint(b.port), "-maxInWindow", "1000"} // the default allocates 300 MB

	copied, err := b.measureCache(0)
	if err != nil {
		return err
	}

	// The plain server has no hub whose CPU time would count.
	alone := *b.site
	alone.plain, alone.hub = true, nil
	defer alone.close()
	plain, err := (&bench{&alone, newTrial(&alone, b.patience, b.dir)}).measureCache(1)
	if err != nil {
		return err
	}

	fmt.Printf("| %d keys, %d clients | three copies | plain | ratio | ledger rounds |\n|---|---|---|---|---|\n", b.size, cacheClients)
	printReads := func(what string, copied, plain cost) {
		fmt.Printf("| %s | %d µs | %d µs | %.1f × | %.3f |\n",
			what, copied.cpu.Microseconds(), plain.cpu.Microseconds(), copied.cpu.Seconds()/plain.cpu.Seconds(), copied.rounds)
	}
	printScrapes := func(what string, copied, plain time.Duration) {
		fmt.Printf("| %s | %.1f ms | %.1f ms | | |\n", what, copied.Seconds()*1e3, plain.Seconds()*1e3)
	}
	printReads("CPU of a read, while each copy reads each key for the first time", copied.first, plain.first)
	printReads(fmt.Sprintf("CPU of a read, in the next %d", b.count), copied.later, plain.later)
	printScrapes("the first `/stats`", copied.idleScrape, plain.idleScrape)
	printScrapes(fmt.Sprintf("the slowest of %d while the clients read", scrapes), copied.underLoad, plain.underLoad)
	return nil
}

// measureCache starts a build, fills it, measures it and ends it. Each scrape must have all hits that were answered before.
func (b *bench) measureCache(build int) (f cacheFigures, err error) {
	if err := b.start(build, allCopies...); err != nil {
		return f, err
	}
	_, err = b.costOf(b.size, func(i int) error {
		_, err := b.trial.expect(http.StatusCreated, fmt.Sprint("PUT /api/v1/cache/key", i), "a value of some thirty bytes..")
		return err
	})

	var hits atomic.Int64
	read := func(i int) error {
		a, err := b.trial.sendTo(b.address(i%copies), fmt.Sprint("GET /api/v1/cache/key", i/copies%b.size), "")
		if err == nil && a.status != http.StatusOK {
			return a.unexpected()
		}
		hits.Add(1)
		return err
	}
	if err == nil {
		f.first, err = b.costOf(copies*b.size, read)
	}
	if err == nil {
		f.later, err = b.costOf(b.count, read)
	}
	if err == nil {
		f.idleScrape, err = b.scrape(hits.Load())
	}
	if err != nil {
		return f, err
	}

	var serial atomic.Int64
	stop := b.load(cacheClients, func(int) error { return read(int(serial.Add(1))) })
	times := make([]time.Duration, scrapes)
	for i := 0; i < scrapes && err == nil; i++ {
		if err = b.awaitAnswers(100); err == nil {
			times[i], err = b.scrape(hits.Load())
		}
	}
	f.underLoad = slices.Max(times)
	return f, errors.Join(err, stop(), b.reset())
}

// costOf has the clients make some requests, numbered from 0, and returns the cost of one.
func (b *bench) costOf(requests int, request func(i int) error) (c cost, err error) {
	countRounds := b.countRounds
	if b.plain {
		countRounds = func() (float64, error) { return 0, nil }
	}
	roundsBefore, err := countRounds()
	if err != nil {
		return c, err
	}

	var next atomic.Int64
	cpuBefore := b.cpuTime()
	failure := worst(atOnce(cacheClients, func(int) error {
		for i := int(next.Add(1)) - 1; i < requests; i = int(next.Add(1)) - 1 {
			if err := request(i); err != nil {
				return err
			}
		}
		return nil
	}))
	c.cpu = (b.cpuTime() - cpuBefore) / time.Duration(requests)

	rounds, err := countRounds()
	c.rounds = (rounds - roundsBefore) / float64(requests)
	return c, errors.Join(failure, err)
}

// scrape asks the next copy for its statistics, and returns how long that took.
func (b *bench) scrape(answered int64) (time.Duration, error) {
	began := time.Now()
	a, err := b.trial.expect(http.StatusOK, "GET /api/v1/stats", "")
	took := time.Since(began)
	if err != nil {
		return 0, err
	}

	var stats struct{ Hits int64 }
	if err := json.Unmarshal([]byte(a.body), &stats); err != nil || stats.Hits < answered {
		return 0, fmt.Errorf("the statistics are %.200q, after %d hits were answered", a.body, answered)
	}
	return took, nil
}
