package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/shared"
)

// child is a process that runs a hub, or some nodes.
type child struct {
	hub   *hub.Hub
	nodes []*node
}

// node is a node of the fleet, with what it knows of the others.
type node struct {
	*distgear.Node
	number int
	leases []shared.Lease

	mu     sync.Mutex
	since  time.Time // members count only if they became alive later
	alive  []bool    // by number
	count  int       // of alive
	guests int       // that have left
	losses int       // of members, since then
}

func (c *child) handle(q *request) (count int, err error) {
	if q.Do == "usage" {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), q.Limit)
	defer cancel()
	each := func(do func(*node) error) error {
		return parallel(len(c.nodes), func(i int) error { return do(c.nodes[i]) })
	}

	switch q.Do {
	case "hub":
		c.hub, err = hub.Start(context.Background(), *q.Hub) //nolint:contextcheck // it outlives the request
	case "writer":
		if c.hub.Writer() {
			count = 1
		}
	case "join":
		c.nodes = make([]*node, q.Count)
		err = parallel(q.Count, func(i int) (err error) {
			c.nodes[i], err = join(ctx, q, q.First+i)
			return err
		})
	case "visit":
		err = visit(ctx, q)
	case "reset":
		err = each(func(n *node) error { n.reset(q.Since); return nil })
	case "await members":
		err = c.await(ctx, q.Count, func(n *node) int { return n.count })
	case "await guests":
		err = c.await(ctx, q.Count, func(n *node) int { return n.guests })
	case "losses":
		for _, n := range c.nodes {
			count = max(count, n.read(func(n *node) int { return n.losses }))
		}
	case "lock":
		err = each(func(n *node) error { return n.lock(ctx, q.Count) })
	case "go on":
		err = each(func(n *node) error { return n.goOn(ctx) })
	case "held":
		count, err = c.countHeld()
	case "try":
		err = each(func(n *node) error { return n.tryOthers(ctx, nodeName((n.number+1)%q.Count)) })
	case "leave":
		err = each(func(n *node) error { return n.Leave(ctx) })
	default:
		err = fmt.Errorf("unknown request %q", q.Do)
	}
	return count, err
}

func nodeName(number int) string { return fmt.Sprint("node-", number) }

// config returns the configuration of a node with two labels and four actions.
func config(urls, name string) distgear.Config {
	cfg := distgear.Config{Hub: urls, Name: distgear.NodeName(name), Labels: map[string]string{"zone": "a", "role": "worker"}}
	for _, kind := range []string{"build", "deploy", "mount", "render"} {
		cfg.Handlers = append(cfg.Handlers, &distgear.Action[string, string]{
			Name: kind, Do: func(_ context.Context, in string) (string, error) { return in, nil },
		})
	}
	return cfg
}

// join starts a node, which watches the members until it leaves.
func join(ctx context.Context, q *request, number int) (*node, error) {
	joined, err := distgear.Join(ctx, config(q.URLs, nodeName(number)))
	if err != nil {
		return nil, err
	}

	n := &node{Node: joined, number: number, since: q.Since}
	go func() {
		for m, err := range n.Watch(context.WithoutCancel(ctx)) {
			if err == nil {
				n.record(&m)
			}
		}
	}()
	return n, nil
}

// visit lets guests join and leave, ten each second.
func visit(ctx context.Context, q *request) error {
	return parallel(q.Count, func(i int) error {
		time.Sleep(time.Duration(i) * 100 * time.Millisecond)
		guest, err := distgear.Join(ctx, config(q.URLs, fmt.Sprint("guest-", i)))
		if err != nil {
			return err
		}
		return guest.Leave(ctx)
	})
}

func (n *node) record(m *cluster.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()

	i, err := strconv.Atoi(strings.TrimPrefix(string(m.Name), "node-"))
	if err != nil {
		if m.State == cluster.Left {
			n.guests++
		}
		return
	}
	if m.State == cluster.Lost {
		n.losses++
	}

	for len(n.alive) <= i {
		n.alive = append(n.alive, false)
	}
	switch alive := m.State == cluster.Alive && m.Since.After(n.since); {
	case alive && !n.alive[i]:
		n.alive[i], n.count = true, n.count+1
	case !alive && n.alive[i] && m.State != cluster.Joining:
		n.alive[i], n.count = false, n.count-1
	}
}

func (n *node) reset(since time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.since, n.alive, n.count, n.guests, n.losses = since, nil, 0, 0, 0
}

func (n *node) read(figure func(*node) int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return figure(n)
}

// await waits until a figure is want at all nodes at the same time.
func (c *child) await(ctx context.Context, want int, figure func(*node) int) error {
	for {
		lowest := want
		for _, n := range c.nodes {
			lowest = min(lowest, n.read(figure))
		}
		if lowest == want {
			return nil
		}

		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("a node knows of %d, not %d: %w", lowest, want, ctx.Err())
		}
	}
}

// callers is how many goroutines of a node take its locks.
const callers = 20

func (n *node) mutex(owner string, i int) *shared.Mutex {
	return shared.NewMutex(n.Node, fmt.Sprint(owner, "/", i))
}

// lock takes locks and keeps them.
func (n *node) lock(ctx context.Context, count int) error {
	n.leases = make([]shared.Lease, count)
	return parallel(callers, func(first int) (err error) {
		for i := first; i < count && err == nil; i += callers {
			n.leases[i], err = n.mutex(nodeName(n.number), i).Lock(ctx)
		}
		return err
	})
}

// goOn returns when the ledger has applied an operation of this node.
func (n *node) goOn(ctx context.Context) error {
	if _, err := shared.NewCounter(n.Node, "turns").Add(ctx, 1); err != nil {
		return fmt.Errorf("%s does not go on: %w", n.Name(), err)
	}
	return nil
}

// countHeld returns the number of leases, or an error if one was lost.
func (c *child) countHeld() (count int, err error) {
	for _, n := range c.nodes {
		for _, lease := range n.leases {
			select {
			case <-lease.Lost():
				return 0, errors.New("a lock was lost")
			default:
				count++
			}
		}
	}
	return count, nil
}

// tryOthers returns an error if this node can take one of the locks of another.
func (n *node) tryOthers(ctx context.Context, other string) error {
	return parallel(callers, func(first int) error {
		for i := first; i < len(n.leases); i += callers {
			if _, ok, err := n.mutex(other, i).TryLock(ctx); ok || err != nil {
				return errors.Join(fmt.Errorf("lock %d of %s is not known to be held", i, other), err)
			}
		}
		return nil
	})
}
