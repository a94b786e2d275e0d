package sides

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/shared"
)

// sharedRole returns a DistGear process for a row about shared objects.
func sharedRole(sp spec) (*role, error) {
	if sp.Role == "hub" {
		return sharedHub(sp)
	}

	cfg := gearConfig(cluster.NodeName(fmt.Sprint(sp.Role, sp.Node)))
	cfg.Hub = sp.URL // empty means alone
	n, err := distgear.Join(context.Background(), cfg)
	if err != nil {
		return nil, err
	}

	answers := map[string]func(string) (reply, error){}
	rl := &role{Answers: answers, Stop: func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		n.Leave(ctx) // best effort: the parent already has its figures
	}}

	switch sp.Row {
	case "shared-lock":
		answers["run"] = func(string) (reply, error) { return measureUncontended(sp, n) }
	case "shared-lock-latency":
		answers["run"] = func(string) (reply, error) { return measureLockFetch(sp, n) }
	case "shared-alone-mutex":
		answers["run"] = func(string) (reply, error) {
			m := shared.NewMutex(n, "alone")
			return measureMutex(sp, func() (func() error, func() error) {
				var s shared.Lease
				lock := func() (err error) {
					s, err = m.Lock(context.Background())
					return err
				}
				return lock, func() error { return s.Unlock() }
			})
		}
	case "shared-handoff-memory", "shared-handoff-fsync":
		answers["run"] = func(string) (reply, error) { return proc.Contend(sp, gearLocker(n)) }
	case "shared-memory-lock":
		answers["fill"] = func(string) (reply, error) { return fillLocks(sp, n) }
		answers["heap"] = heapAnswer(sp)
	case "shared-takeover-frozen", "shared-takeover-killed", "shared-takeover-hub", "shared-takeover-foreign":
		adderAnswers(n, answers)
	case "shared-large":
		adderAnswers(n, answers)
		largeAnswers(sp, n, answers)
	default:
		if !valueAnswers(sp, n, answers) && !spaceAnswers(sp, n, answers) {
			return nil, fmt.Errorf("distgear has no row %q", sp.Row)
		}
	}
	return rl, nil
}

// sharedHub runs a hub as the command distgear hub does.
func sharedHub(sp spec) (*role, error) {
	log := gearConfig("").Logger
	if len(sp.Peers) > 0 {
		log = slog.New(slog.DiscardHandler) // the survivors would log every deliberate kill
	}
	listen := sp.Listen
	if sp.URL != "" { // an external NATS cluster
		log = slog.New(slog.DiscardHandler)
	} else if listen == "" {
		listen = "127.0.0.1:0"
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	h, err := hub.Start(ctx, hub.Config{
		URLs: sp.URL, Listen: listen, Name: sp.Name, Route: sp.Route, Peers: sp.Peers, Dir: cmp.Or(sp.Dir, hub.InMemory), Logger: log,
	})
	if err != nil {
		return nil, err
	}

	return &role{Ready: reply{URL: h.URL()}, Stop: h.Close, Answers: map[string]func(string) (reply, error){
		"heap": heapAnswer(sp),
		"run":  func(string) (reply, error) { return reply{}, nil }, // only starts the CPU profile
		"writer": func(string) (reply, error) {
			return reply{Values: map[string]float64{"writer": boolToFloat(h.Writer())}}, nil
		},
	}}, nil
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// measureUncontended times Lock and Unlock of a mutex that no other node wants, and checks that the
// tokens increase.
func measureUncontended(sp spec, n *distgear.Node) (reply, error) {
	ctx := context.Background()
	m := shared.NewMutex(n, "uncontended")
	var last shared.Token
	return proc.Paced(sp, func(int) error {
		s, err := m.Lock(ctx)
		if err != nil {
			return err
		}
		if t := s.Token(); t <= last {
			return fmt.Errorf("token %d after %d", t, last)
		} else {
			last = t
		}
		return s.Unlock()
	})
}

// measureLockFetch times a lock that n and a second node in this process take in turns.
func measureLockFetch(sp spec, n *distgear.Node) (reply, error) {
	cfg := gearConfig("second")
	cfg.Hub = sp.URL
	second, err := distgear.Join(context.Background(), cfg)
	if err != nil {
		return reply{}, err
	}
	defer second.Leave(context.Background())

	nodes := [2]*distgear.Node{n, second}
	return TakeTurns(sp, func(i int) (proc.Locker, error) { return gearLocker(nodes[i])(0) })
}

// TakeTurns times Lock and Unlock by two lockers that alternate, so that the other one has always
// used the lock last. It checks that the tokens increase, if the side has tokens.
func TakeTurns(sp proc.Spec, locker func(i int) (proc.Locker, error)) (_ proc.Reply, err error) {
	var lockers [2]proc.Locker
	for i := range lockers {
		if lockers[i], err = locker(i); err != nil {
			return reply{}, err
		}
	}

	var turn, last uint64
	return measureLatency(sp, func(int) func(int) error {
		return func(int) error {
			turn++
			l := lockers[turn%2]
			token, err := l.Lock()
			if err != nil {
				return err
			}
			if token != 0 && token <= last {
				return fmt.Errorf("token %d after %d", token, last)
			}
			last = token
			return l.Unlock()
		}
	})
}

func gearLocker(n *distgear.Node) func(int) (proc.Locker, error) {
	ctx := context.Background()
	m := shared.NewMutex(n, "contended")
	return func(int) (proc.Locker, error) {
		var s shared.Lease
		return proc.Locker{
			Lock: func() (token uint64, err error) {
				s, err = m.Lock(ctx)
				return uint64(s.Token()), err
			},
			Unlock: func() error { return s.Unlock() },
		}, nil
	}
}

// measureMutex times lock and unlock from one goroutine, then from eight that compete. A counter
// under the lock checks mutual exclusion. pair returns the lock and unlock of one goroutine.
func measureMutex(sp spec, pair func() (lock, unlock func() error)) (reply, error) {
	var count int // guarded by the lock that is measured
	lock, unlock := pair()
	r, err := proc.Paced(sp, func(int) error {
		if err := lock(); err != nil {
			return err
		}
		count++
		return unlock()
	})
	if err != nil {
		return r, err
	}

	const goroutines = 8
	var wg sync.WaitGroup
	errs := make([]error, goroutines)
	each := max(int(sp.Window.Nanoseconds()/400/goroutines), 100) // about as long as one goroutine took
	began := time.Now()
	for g := range errs {
		lock, unlock := pair()
		wg.Go(func() {
			for k := 0; k < each && errs[g] == nil; k++ {
				if errs[g] = lock(); errs[g] == nil {
					count++
					errs[g] = unlock()
				}
			}
		})
	}
	wg.Wait()
	took := time.Since(began)

	if err := errors.Join(errs...); err != nil {
		return r, err
	}
	if want := int(r.Calls) + goroutines*each; count != want {
		return r, fmt.Errorf("counted %d under the lock, not %d", count, want)
	}
	r.Values["contended"] = float64(took) / float64(goroutines*each)
	return r, nil
}

// goRole returns a process that measures Go's own sync.Mutex, sync.Map or channel.
func goRole(sp spec) (*role, error) {
	rl := &role{Answers: map[string]func(string) (reply, error){}}
	switch sp.Row {
	case "shared-alone-mutex":
		rl.Answers["run"] = func(string) (reply, error) {
			var m sync.Mutex
			return measureMutex(sp, func() (func() error, func() error) {
				return func() error { m.Lock(); return nil }, func() error { m.Unlock(); return nil }
			})
		}
	default:
		if !goValueAnswers(sp, rl.Answers) {
			return nil, fmt.Errorf("go has no row %q", sp.Row)
		}
	}
	return rl, nil
}

// fillLocks creates sp.Count idle locks by using each once.
func fillLocks(sp spec, n *distgear.Node) (reply, error) {
	return fill(sp, func(ctx context.Context, i int) error {
		s, err := shared.NewMutex(n, fmt.Sprintf("lock-%07d", i)).Lock(ctx)
		return errors.Join(err, s.Unlock())
	})
}

// fill calls f for 0 … sp.Count-1, from 256 goroutines.
func fill(sp spec, f func(ctx context.Context, i int) error) (reply, error) {
	var next atomic.Int64
	var wg sync.WaitGroup
	errs := make([]error, 256)
	for g := range errs {
		wg.Go(func() {
			for errs[g] == nil {
				i := int(next.Add(1)) - 1
				if i >= sp.Count {
					return
				}
				errs[g] = f(context.Background(), i)
			}
		})
	}

	wg.Wait()
	return reply{Calls: uint64(sp.Count)}, errors.Join(errs...)
}

// encodeArg encodes v as the argument of a question: JSON without line breaks.
func encodeArg(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // v holds only numbers
	}
	return string(b)
}
