package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"syscall"
	"time"
)

// measureFaults kills, freezes and cuts off the active copy in turn, while two clients at each copy use the bank.
func measureFaults(b *bench) error {
	var links [copies]*hubLink
	for i := range links {
		link, err := openHubLink()
		if err != nil {
			return err
		}
		links[i], b.hubs[i] = link, link.address
	}

	// A copy that has lost its role carries its busy clients to the successor for a grace, before it exits.
	b.env = append(b.env, "DISTGEAR_GRACE=1s")
	if err := b.start(0, allCopies...); err != nil {
		return err
	}

	// Each fault returns the function that ends it.
	faults := []func(i int) (heal func()){
		func(i int) func() {
			b.running[i].cmd.Process.Kill()
			return func() {}
		},
		func(i int) func() {
			b.running[i].signalAll(syscall.SIGSTOP)
			return func() { b.running[i].signalAll(syscall.SIGCONT) }
		},
		func(i int) func() {
			links[i].cut.Lock()
			return links[i].cut.Unlock
		},
	}

	var mu sync.Mutex
	var history []operation
	stopLoad := b.load(2*copies, func(client int) error {
		op, err := b.useBank(b.trial.addresses[client%copies])
		mu.Lock()
		history = append(history, op)
		mu.Unlock()
		time.Sleep(rand.N(10 * time.Millisecond))
		return err
	})
	var err error
	for n := 0; n < b.count && err == nil; n++ {
		b.note(fmt.Sprintf("fault %d: %s", n+1, []string{"kill", "freeze", "cut"}[n%len(faults)]))
		err = b.strike(faults[n%len(faults)])
	}
	if err := errors.Join(err, stopLoad()); err != nil {
		return err
	}

	journal, err := b.readJournal()
	if err != nil {
		return err
	}
	if err := checkHistory(history, journal); err != nil {
		return err
	}
	fmt.Printf("%d kills, freezes and cuts: %d requests are linearizable, and no answered transfer of %d is lost; %d requests broke\n",
		b.count, len(history), len(journal), b.trial.broken.Load())
	return nil
}

// strike begins a fault of the active copy, and ends it when another copy has served for a while. The old copy then
// finds requests waiting, which it must not answer from its stale state. It must exit, and is started again.
func (b *bench) strike(fault func(i int) (heal func())) error {
	victim, err := b.findActive()
	if err != nil {
		return err
	}
	if err := b.awaitAnswers(20 + rand.Int64N(20)); err != nil {
		return err
	}

	heal := fault(victim)
	err = b.awaitSuccessor(victim)
	if err == nil {
		err = b.awaitAnswers(10)
	}
	heal()
	if err != nil {
		return err
	}

	if err := b.awaitExit(victim); err != nil {
		return err
	}
	return b.start(0, victim)
}

func (b *bench) useBank(address string) (operation, error) {
	op, request := operation{began: time.Now()}, "GET /balances"
	if rand.IntN(3) > 0 {
		op.transfer = int(b.trial.serial.Add(1))
		request = fmt.Sprint("POST /transfer/", op.transfer)
	}

	a, err := b.trial.sendTo(address, request, "")
	op.ended = time.Now()
	if err == nil && (a.status != http.StatusOK || json.Unmarshal([]byte(a.body), &op.answer) != nil) {
		err = a.unexpected()
	}
	return op, err
}

func (b *bench) readJournal() (journal []int, err error) {
	for {
		var s statement
		if err := b.trial.expectJSON(&s, http.StatusOK, fmt.Sprint("GET /journal/", len(journal)), ""); err != nil {
			return nil, err
		}
		if len(s.Journal) == 0 {
			return journal, nil
		}
		journal = append(journal, s.Journal...)
	}
}
