package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
)

// crowds is the number of processes that share all nodes but one.
const crowds = 4

// trial is one fleet. Each phase returns its figures as text.
type trial struct {
	options
	nodes int

	store     string // folder of the hubs' directories; empty: none
	configs   []hub.Config
	urls      string
	hubGroup  []*process
	nodeGroup []*process // the first has one node, so that its usage is that of a real program
}

func (t *trial) close() error {
	kill(slices.Concat(t.nodeGroup, t.hubGroup)...)
	return os.RemoveAll(t.store)
}

func (t *trial) startProcesses(ctx context.Context, count int) (all []*process, err error) {
	for range count {
		p, err := startProcess(ctx, t.log)
		if err != nil {
			return all, err
		}
		all = append(all, p)
	}
	return all, nil
}

// startHubs starts the hubs, or starts them again at their addresses.
func (t *trial) startHubs(ctx context.Context) (err error) {
	if t.configs == nil {
		if err := t.configureHubs(ctx); err != nil {
			return err
		}
	}
	if t.hubGroup, err = t.startProcesses(ctx, t.hubs); err != nil {
		return err
	}

	return parallel(t.hubs, func(i int) error {
		_, err := t.hubGroup[i].ask(request{Do: "hub", Hub: &t.configs[i]})
		return err
	})
}

func (t *trial) configureHubs(ctx context.Context) error {
	addresses, err := proc.FreeAddresses(ctx, 2*t.hubs)
	if err == nil && t.hubs > 1 {
		t.store, err = os.MkdirTemp(t.dir, "fleet-")
	}
	if err != nil {
		return err
	}

	listen, routes := addresses[:t.hubs], addresses[t.hubs:]
	for i := range t.hubs {
		cfg := hub.Config{Name: fmt.Sprint("hub-", i), Listen: listen[i], TTL: t.ttl}
		if t.hubs > 1 {
			cfg.Dir, cfg.Route, cfg.Peers = filepath.Join(t.store, cfg.Name), routes[i], routes
		}
		t.configs = append(t.configs, cfg)
	}
	t.urls = strings.Join(listen, ",")
	return nil
}

// askAll sends requests to processes, each of which handles them in order. It returns the sum of
// the counts.
func (t *trial) askAll(all []*process, requests ...request) (int, error) {
	var sum atomic.Int64
	err := parallel(len(all), func(i int) error {
		for _, q := range requests {
			q.Limit, q.URLs = t.limit, t.urls
			count, err := all[i].ask(q)
			if err != nil {
				return err
			}
			sum.Add(int64(count))
		}
		return nil
	})
	return int(sum.Load()), err
}

// usage is processor time, and the time in which it was used.
type usage struct{ wall, hubs, nodes, single time.Duration }

func (u usage) String() string {
	return fmt.Sprintf("%6.2f s   processor time: hubs %.2f s, nodes %.2f s", u.wall.Seconds(), u.hubs.Seconds(), u.nodes.Seconds())
}

// measure calls do, and returns what the processes that exist afterwards have used meanwhile.
func (t *trial) measure(do func() error) (u usage, err error) {
	before := map[*process]time.Duration{}
	all := slices.Concat(t.hubGroup, t.nodeGroup)
	if _, err := t.askAll(all, request{Do: "usage"}); err != nil {
		return u, err
	}
	for _, p := range all {
		before[p] = p.cpu
	}

	began := time.Now()
	if err := do(); err != nil {
		return u, err
	}
	u.wall = time.Since(began)

	_, err = t.askAll(slices.Concat(t.hubGroup, t.nodeGroup), request{Do: "usage"})
	for _, p := range t.hubGroup {
		u.hubs += p.cpu - before[p]
	}
	for _, p := range t.nodeGroup {
		u.nodes += p.cpu - before[p]
	}
	u.single = t.nodeGroup[0].cpu - before[t.nodeGroup[0]]
	return u, err
}

// join starts all nodes at once, and waits until each sees all of them alive.
func (t *trial) join(ctx context.Context) (_ string, err error) {
	since := time.Now()
	if t.nodeGroup, err = t.startProcesses(ctx, 1+crowds); err != nil {
		return "", err
	}

	u, err := t.measure(func() error {
		err := parallel(1+crowds, func(i int) error {
			first, end := 0, 1
			if i > 0 {
				first, end = 1+(t.nodes-1)*(i-1)/crowds, 1+(t.nodes-1)*i/crowds
			}
			_, err := t.askAll(t.nodeGroup[i:i+1], request{Do: "join", First: first, Count: end - first, Since: since})
			return err
		})
		if err == nil {
			_, err = t.askAll(t.nodeGroup, request{Do: "await members", Count: t.nodes})
		}
		return err
	})
	return u.String(), err
}

func (t *trial) lock(context.Context) (string, error) {
	u, err := t.measure(func() error {
		_, err := t.askAll(t.nodeGroup, request{Do: "lock", Count: t.locks / t.nodes})
		return err
	})
	return u.String(), err
}

// rest measures the fleet while it does nothing.
func (t *trial) rest(context.Context) (string, error) {
	time.Sleep(t.idle / 2)
	u, err := t.measure(func() error { time.Sleep(t.idle); return nil })

	memory := 0.0
	for _, p := range t.hubGroup {
		memory = max(memory, p.residentMiB())
	}
	percent := func(d time.Duration) float64 { return 100 * d.Seconds() / u.wall.Seconds() }
	return fmt.Sprintf("hubs %.1f %% of a core, the largest %.0f MiB; a node %.3f %%, in a process of its own %.3f %% and %.0f MiB",
		percent(u.hubs), memory, percent(u.nodes)/float64(t.nodes), percent(u.single), t.nodeGroup[0].residentMiB()), err
}

// churn lets guests join and leave, and waits until all nodes have seen them go.
func (t *trial) churn(context.Context) (string, error) {
	u, err := t.measure(func() error {
		if _, err := t.askAll(t.nodeGroup[1:2], request{Do: "visit", Count: t.guests}); err != nil {
			return err
		}
		_, err := t.askAll(t.nodeGroup, request{Do: "await guests", Count: t.guests})
		return err
	})
	return u.String(), err
}

// restartHub kills the only hub, which loses its ledger, and starts it again. It waits until each
// node sees the new sessions of all.
func (t *trial) restartHub(ctx context.Context) (string, error) {
	if t.hubs != 1 {
		return "", errors.New("it needs -hubs 1")
	}
	if _, err := t.askAll(t.nodeGroup, request{Do: "reset", Since: time.Now()}); err != nil {
		return "", err
	}

	u, err := t.measure(func() error {
		kill(t.hubGroup...)
		if err := t.startHubs(ctx); err != nil {
			return err
		}
		_, err := t.askAll(t.nodeGroup, request{Do: "await members", Count: t.nodes})
		return err
	})
	if err != nil {
		return "", err
	}

	losses, err := t.askAll(t.nodeGroup[:1], request{Do: "losses"})
	return fmt.Sprintf("%v; %d lost meanwhile", u, losses), err
}

// restartNodes kills all nodes and starts them again. They get their names when the old sessions
// have expired.
func (t *trial) restartNodes(ctx context.Context) (string, error) {
	kill(t.nodeGroup...)
	return t.join(ctx)
}

func (t *trial) leave(context.Context) (string, error) {
	u, err := t.measure(func() error {
		_, err := t.askAll(t.nodeGroup, request{Do: "leave"})
		return err
	})
	return u.String(), err
}

// takeOver kills the writer among three hubs, and waits until the ledger has applied an operation
// of each node. It then checks that no member is lost, that each lock is still held, and that
// another node cannot take it.
func (t *trial) takeOver(context.Context) (string, error) {
	if _, err := t.askAll(t.nodeGroup, request{Do: "go on"}, request{Do: "reset"}); err != nil {
		return "", err
	}
	writer := slices.IndexFunc(t.hubGroup, func(p *process) bool {
		writes, err := p.ask(request{Do: "writer"})
		return err == nil && writes == 1
	})
	if writer < 0 || len(t.hubGroup) != 3 {
		return "", errors.New("it needs -hubs 3, of which one writes")
	}

	u, err := t.measure(func() error {
		kill(t.hubGroup[writer])
		t.hubGroup = slices.Delete(t.hubGroup, writer, writer+1)
		_, err := t.askAll(t.nodeGroup, request{Do: "go on"})
		return err
	})
	if err != nil {
		return "", err
	}

	time.Sleep(3 * cmp.Or(t.ttl, 3*time.Second)) // a session that is no longer renewed has ended by then
	losses, lossesErr := t.askAll(t.nodeGroup, request{Do: "losses"})
	held, heldErr := t.askAll(t.nodeGroup, request{Do: "held"})
	_, tryErr := t.askAll(t.nodeGroup, request{Do: "try", Count: t.nodes})
	if err := errors.Join(lossesErr, heldErr, tryErr); err != nil {
		return "", err
	}
	if losses > 0 {
		return "", fmt.Errorf("members were lost in a take-over of %v", u)
	}
	return fmt.Sprintf("%v; no member lost, %d locks still held", u, held), nil
}
