package main

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// keyspace models godis, a server for Redis's protocol: keys stay as they were written or expire when they are due,
// and INCR gives no number twice. It leaves out SUBSCRIBE, since even one process keeps subscribers that have gone.
type keyspace struct {
	*trial
	counter    string
	increments tally
	numbers    uniqueSet

	translate func(command []string) []string // from Redis's commands to the server's
}

const olricConfig = `server: {bindAddr: "::", bindPort: 3320}
memberlist: {environment: local, bindAddr: 127.0.0.1, bindPort: 3322}
`

func newKeyspace(t *trial) model {
	k := &keyspace{trial: t, translate: func(command []string) []string { return command }}
	return k.model()
}

// newOlricKeyspace models Olric, whose commands have other names and take the name of a map.
func newOlricKeyspace(t *trial) model {
	k := &keyspace{trial: t, translate: func(command []string) []string {
		name := map[string]string{"GET": "DM.GET", "SET": "DM.PUT", "DEL": "DM.DEL", "INCR": "DM.INCR"}[command[0]]
		translated := append([]string{name, "judged"}, command[1:]...)
		if command[0] == "INCR" {
			translated = append(translated, "1")
		}
		return translated
	}}

	// At its first start, Olric refuses commands until it has formed its cluster of one.
	awaitCluster := sync.OnceValue(func() error { return eventually(t.patience, k.checkCounter) })
	m := k.model()
	m.spans = slices.Insert(m.spans, 0, func() (func() error, error) { return awaitCluster, awaitCluster() })
	return m
}

func (k *keyspace) model() model {
	k.counter = k.name("counter")
	return model{story: flow{k.keepKey, k.increment}.run, spans: []span{k.letExpire, afterwards(k.checkCounter)}}
}

// call sends a command on a new connection, and returns the reply without its type. Nil is "".
func (k *keyspace) call(args ...string) (string, error) {
	args = k.translate(args)
	what := strings.Join(args, " ")
	conn, err := atNextCopy(k.trial, func(address string) (net.Conn, error) { return net.DialTimeout("tcp", address, k.patience) })
	if err != nil {
		return "", k.classify(what, err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(k.patience))

	command := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		command = fmt.Appendf(command, "$%d\r\n%s\r\n", len(arg), arg)
	}
	conn.Write(command) // if this fails, the read does too

	lines := bufio.NewReader(conn)
	reply, err := lines.ReadString('\n')
	if err == nil && reply[0] == '$' && reply != "$-1\r\n" {
		reply, err = lines.ReadString('\n') // no value of these clients has a line break
		reply = "+" + reply
	}
	if err != nil {
		return "", k.classify(what, err)
	}

	k.answered.Add(1)
	switch {
	case reply[0] == '+', reply[0] == ':':
		return strings.TrimSpace(reply[1:]), nil
	case reply[0] == '$', strings.HasPrefix(reply, "-KEYNOTFOUND"):
		return "", nil
	}
	return "", fmt.Errorf("%s answers %q", what, reply)
}

func (k *keyspace) keepKey() error {
	key := k.name("k")
	c := k.watch("the key "+key, "", func() (string, error) { return k.call("GET", key) })
	return k.overwrite(c, func(value string) (err error) {
		if value == "" {
			_, err = k.call("DEL", key)
		} else {
			_, err = k.call("SET", key, value)
		}
		return err
	})
}

func (k *keyspace) increment() error {
	return k.increments.count(func() error {
		number, err := k.call("INCR", k.counter)
		if err != nil {
			return err
		}
		return k.numbers.add("the number", number)
	})
}

func (k *keyspace) checkCounter() error {
	value, err := k.call("GET", k.counter)
	if err != nil {
		return err
	}
	count, _ := strconv.ParseInt(value, 10, 64) // a missing key counts nothing
	return k.increments.check(k.counter, count)
}

func (k *keyspace) letExpire() (func() error, error) {
	key := k.name("expiring")
	e := expiry{what: "the key " + key, lifetime: time.Second, since: time.Now(), exists: func() (bool, error) {
		value, err := k.call("GET", key)
		return value != "", err
	}}
	_, err := k.call("SET", key, "value", "EX", "1")
	e.until = time.Now()
	return func() error { return k.awaitExpiry(e) }, err
}
