package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// redisServer runs redis-server as a child process on a loopback port, with two replicas if sp.Three
// is set. It syncs each write for the sides "asynq" and "redis", and keeps its data in memory for the others.
func redisServer(sp proc.Spec) (_ *proc.Role, err error) {
	var stops []func()
	stopAll := func() {
		for _, stop := range stops {
			stop()
		}
	}
	defer func() {
		if err != nil {
			stopAll()
		}
	}()

	flags := []string{"--save", "", "--appendfsync", "always", "--repl-diskless-sync-delay", "0"}
	if sp.Side == "asynq" || sp.Side == "redis" {
		flags = append(flags, "--appendonly", "yes")
	}
	primary, stop, err := startRedis(sp.Dir, "role:master", flags)
	if err != nil {
		return nil, err
	}
	stops = append(stops, stop)

	for i := 0; sp.Three && i < 2; i++ {
		_, stop, err := startRedis(sp.Dir, "master_link_status:up", append(flags, "--replicaof", primary.Hostname(), primary.Port()))
		if err != nil {
			return nil, err
		}
		stops = append(stops, stop)
	}
	return &proc.Role{Ready: proc.Reply{URL: primary.Host}, Answers: map[string]func(string) (proc.Reply, error){}, Stop: stopAll}, nil
}

// startRedis runs one server in a new directory below parent, and waits until its INFO has the line ready.
func startRedis(parent, ready string, flags []string) (_ url.URL, stop func(), err error) {
	u, err := freeURL()
	if err != nil {
		return u, nil, err
	}
	dir, err := os.MkdirTemp(parent, "redis")
	if err != nil {
		return u, nil, err
	}

	var log bytes.Buffer
	cmd := exec.Command("redis-server", append([]string{"--bind", "127.0.0.1", "--port", u.Port(), "--dir", dir}, flags...)...)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		return u, nil, fmt.Errorf("%w: is it installed? (apt-get install redis-server)", err)
	}
	stop = func() {
		cmd.Process.Kill() // its data is discarded
		cmd.Wait()
	}

	c := redis.NewClient(&redis.Options{Addr: u.Host})
	defer c.Close()
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		info, err := c.Info(context.Background(), "replication").Result()
		if strings.Contains(info, ready) {
			return u, stop, nil
		}
		if time.Now().After(end) {
			stop()
			return u, nil, errors.Join(err, fmt.Errorf("redis-server does not report %s:\n%s", ready, log.Bytes()))
		}
	}
}

// redisCaller locks with redsync's default options. When redsync gives up, the caller tries again,
// which counts as the same wait.
func redisCaller(sp proc.Spec) (*proc.Role, error) {
	c := redis.NewClient(&redis.Options{Addr: sp.URL, PoolSize: max(sp.Callers, 10)})
	rs := redsync.New(goredis.NewPool(c))

	return lockRole(sp, func(name string) (proc.Locker, error) {
		m := rs.NewMutex(name)
		return proc.Locker{
			Lock: func() (uint64, error) {
				for {
					err := m.Lock()
					var taken *redsync.ErrTaken
					if errors.Is(err, redsync.ErrFailed) || errors.As(err, &taken) {
						continue
					}
					return 0, err
				}
			},
			Unlock: func() error {
				ok, err := m.Unlock()
				if err == nil && !ok {
					err = errors.New("the lock was not held any more")
				}
				return err
			},
		}, nil
	}, func() { c.Close() })
}
