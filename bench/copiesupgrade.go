package main

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A rollout replaces the copies of the shop one by one, while clients write at all of them in turn. So each
// session passes between the old and the new build all the time. Like a load balancer, a rollout lets a copy
// finish its requests before it is stopped. Unlike one, it repeats no request.
type rollout struct {
	site     *shopSite
	backends [3]backend
	requests atomic.Int64
	finished atomic.Bool
}

type backend struct {
	mu     sync.RWMutex // held for reading during a request
	server *shopServer
	isNew  bool
}

func measureUpgrade(s *shopSite, sp spec, o options) (map[string]float64, error) {
	r := &rollout{site: s}
	next, err := o.programs.buildNextShop()
	if err == nil {
		err = s.startShops(o, len(r.backends))
	}
	if err != nil {
		return nil, err
	}
	for i := range r.backends {
		r.backends[i].server = s.servers[i]
	}

	var replacing sync.WaitGroup
	replacing.Go(func() { err = r.replaceAll(next, sp.Window/2) })
	longest := make([]time.Duration, sp.Callers)
	failure := eachClient(sp.Callers, func(i int) (err error) {
		longest[i], err = r.runClient(i)
		return err
	})
	replacing.Wait()
	return map[string]float64{"requests": float64(r.requests.Load()), "longest": slices.Max(longest).Seconds()}, errors.Join(err, failure)
}

func (r *rollout) replaceAll(bin string, pause time.Duration) error {
	defer r.finished.Store(true)

	for i := range r.backends {
		time.Sleep(pause)
		server, err := r.site.startServer(bin)
		if err == nil {
			_, err = server.client.newCart() // shows that the copy is ready
		}
		if err != nil {
			return err
		}

		b := &r.backends[i]
		b.mu.Lock()
		old := b.server
		b.server, b.isNew = server, true
		b.mu.Unlock()
		old.stop()
	}
	return nil
}

// runClient adds to one cart until the rollout has finished, and returns the longest latency.
func (r *rollout) runClient(turn int) (longest time.Duration, err error) {
	connections := map[*shopServer]*shopClient{}
	send := func(request func(*shopClient) error) (isNew bool, err error) {
		turn++
		b := &r.backends[turn%len(r.backends)]
		b.mu.RLock()
		defer b.mu.RUnlock()

		if connections[b.server] == nil {
			if connections[b.server], err = r.site.dial(b.server); err != nil {
				return false, err
			}
		}
		r.requests.Add(1)
		return b.isNew, request(connections[b.server])
	}

	var k *cart
	var atNewBuild int
	for k == nil || !r.finished.Load() {
		began := time.Now()
		isNew, err := send(func(c *shopClient) (err error) {
			if k != nil {
				return c.addToCart(k)
			}
			k, err = c.newCart()
			return err
		})
		if err != nil {
			return 0, err
		}
		if longest = max(longest, time.Since(began)); isNew {
			atNewBuild++
		}
	}

	// The new build counts its additions in a new field, which the old one must have left alone.
	_, err = send(func(c *shopClient) error {
		return c.expect("GET /profile", k.session, fmt.Sprintf(`"%d "`, atNewBuild))
	})
	return longest, err
}
