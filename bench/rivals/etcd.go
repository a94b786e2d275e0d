package main

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/sides"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/embed"
)

// etcdServer runs a server with default options, which syncs each write before acknowledging it.
// With sp.Peers it is one member of three, each named by its route.
func etcdServer(sp proc.Spec) (*proc.Role, error) {
	cfg := embed.NewConfig()
	cfg.Dir = sp.Dir
	cfg.LogLevel = "fatal" // etcd logs its own shutdown as an error

	client, err := freeURL()
	if err != nil {
		return nil, err
	}
	peer, err := freeURL()
	if err != nil {
		return nil, err
	}
	if len(sp.Peers) > 0 {
		cfg.Name, client.Host, peer.Host = sp.Route, sp.Listen, sp.Route
	}
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
	for _, other := range sp.Peers {
		if other != sp.Route {
			cfg.InitialCluster += "," + other + "=http://" + other
		}
	}

	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	select {
	case <-e.Server.ReadyNotify():
	case <-time.After(30 * time.Second):
		e.Close()
		return nil, errors.New("etcd is not ready after 30 s")
	}
	return &proc.Role{Ready: proc.Reply{URL: client.String()}, Answers: map[string]func(string) (proc.Reply, error){}, Stop: e.Close}, nil
}

// freeURL returns a URL with a reserved loopback port.
func freeURL() (url.URL, error) {
	at, err := proc.FreeAddresses(context.Background(), 1)
	if err != nil {
		return url.URL{}, err
	}
	return url.URL{Scheme: "http", Host: at[0]}, nil
}

// etcdCaller uses one client. For locks it has one session per caller: a Mutex is re-entrant within
// a session.
func etcdCaller(sp proc.Spec) (*proc.Role, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(sp.URL, ","), DialTimeout: 10 * time.Second})
	if err != nil {
		return nil, err
	}

	if strings.HasPrefix(sp.Row, "shared-map") || sp.Row == "shared-tx" {
		var m sides.Map = etcdMap{c}
		if sp.Row == "shared-tx" {
			m = etcdTwoMaps{etcdMap{c}}
		}
		rl := &proc.Role{Answers: map[string]func(string) (proc.Reply, error){}, Stop: func() { c.Close() }}
		sides.MapAnswers(sp, m, rl.Answers)
		return rl, nil
	}

	ctx := context.Background()
	return lockRole(sp, func(name string) (proc.Locker, error) {
		s, err := concurrency.NewSession(c)
		if err != nil {
			return proc.Locker{}, err
		}
		m := concurrency.NewMutex(s, "/bench/"+name)
		return proc.Locker{Lock: func() (uint64, error) { return 0, m.Lock(ctx) }, Unlock: func() error { return m.Unlock(ctx) }}, nil
	}, func() { c.Close() })
}

// etcdMap is all keys of etcd as a sides.Map.
type etcdMap struct{ c *clientv3.Client }

func (m etcdMap) Store(ctx context.Context, key, value string) error {
	_, err := m.c.Put(ctx, key, value)
	return err
}

func (m etcdMap) Load(ctx context.Context, key string) (string, bool, error) {
	r, err := m.c.Get(ctx, key)
	if err != nil || len(r.Kvs) == 0 {
		return "", false, err
	}
	return string(r.Kvs[0].Value), true, nil
}

func (m etcdMap) Len(ctx context.Context) (int, error) {
	r, err := m.c.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return int(r.Count), nil
}

// etcdTwoMaps is a sides.Map whose Store reads and writes two keys by etcd's STM, with its default isolation.
type etcdTwoMaps struct{ etcdMap }

func (m etcdTwoMaps) Store(ctx context.Context, key, value string) error {
	second := "second/" + key
	_, err := concurrency.NewSTM(m.c, func(tx concurrency.STM) error {
		if tx.Get(key) != tx.Get(second) {
			return sides.ErrTorn
		}
		tx.Put(key, value)
		tx.Put(second, value)
		return nil
	}, concurrency.WithAbortContext(ctx))
	return err
}

func (m etcdTwoMaps) Len(ctx context.Context) (int, error) {
	n, err := m.etcdMap.Len(ctx)
	return n / 2, err
}
