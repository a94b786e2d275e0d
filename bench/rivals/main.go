// Command rivals implements the sides of etcd (locks, maps), redsync (locks), and pond, ants, asynq
// and River (tasks). It also hosts their servers: etcd in its own process, redis-server and
// PostgreSQL as children. Command bench starts it.
//
// It is a separate program so that its imports do not add to the memory of the other sides.
package main

import (
	"fmt"
	"os"

	"github.com/distgear/distgear/bench/pgserver"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/sides"
)

func main() { os.Exit(proc.Run(newRole)) }

func newRole(sp proc.Spec) (*proc.Role, error) {
	switch sp.Side + " " + sp.Role {
	case "etcd hub":
		return etcdServer(sp)
	case "etcd caller", "etcd worker":
		return etcdCaller(sp)
	case "redsync hub", "redis hub":
		return redisServer(sp)
	case "redsync caller", "redsync worker":
		return redisCaller(sp)
	case "asynq hub", "asynq-memory hub":
		return redisServer(sp)
	case "asynq caller", "asynq-memory caller":
		return asynqCaller(sp)
	case "river hub", "dbos hub":
		start := pgserver.Start
		if sp.Three {
			start = pgserver.StartReplicated
		}
		address, stop, err := start(sp.Dir)
		return &proc.Role{Ready: proc.Reply{URL: address}, Answers: map[string]func(string) (proc.Reply, error){}, Stop: stop}, err
	case "river caller":
		return riverCaller(sp)
	case "pond caller":
		return pondCaller(sp)
	case "ants caller":
		return antsCaller(sp)
	}
	return nil, fmt.Errorf("no role %s of %s", sp.Role, sp.Side)
}

// lockRole returns the role that measures a rival's lock. locker returns one caller's handle of the
// named lock.
func lockRole(sp proc.Spec, locker func(name string) (proc.Locker, error), stop func()) (*proc.Role, error) {
	run := func(string) (proc.Reply, error) {
		return proc.Contend(sp, func(int) (proc.Locker, error) { return locker("contended") })
	}
	switch sp.Row {
	case "shared-lock-latency":
		run = func(string) (proc.Reply, error) {
			return sides.TakeTurns(sp, func(int) (proc.Locker, error) { return locker("turns") })
		}
	case "shared-lock":
		run = func(string) (proc.Reply, error) {
			l, err := locker("uncontended")
			if err != nil {
				return proc.Reply{}, err
			}
			return proc.Paced(sp, func(int) error {
				if _, err := l.Lock(); err != nil {
					return err
				}
				return l.Unlock()
			})
		}
	}

	return &proc.Role{Answers: map[string]func(string) (proc.Reply, error){"run": run}, Stop: stop}, nil
}
