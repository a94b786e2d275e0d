package main

import (
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// clientArgs returns the command line of a client that takes its server's address as -h and -p.
func clientArgs(program, address string, args ...string) []string {
	host, port, _ := net.SplitHostPort(address)
	return slices.Concat([]string{program, "-h", host, "-p", port}, args)
}

// newRedis models redcon's example, with redis-cli: keys stay as they were written, subscribers hear what is
// published, and PUBLISH counts no subscriber that has gone.
func newRedis(t *trial) model {
	call := func(address string, args ...string) (string, error) {
		return t.runClient(clientArgs("redis-cli", address, args...)...)
	}
	expect := func(want string, args ...string) error {
		got, err := call(t.next(), args...)
		if err == nil && got != want {
			return fmt.Errorf("%s answers %q, and not %q", strings.Join(args, " "), got, want)
		}
		return err
	}

	story := func() error {
		key := t.name("k")
		c := t.watch("the key "+key, "", func() (string, error) { return call(t.next(), "GET", key) })
		return t.overwrite(c, func(value string) error {
			if value == "" {
				return expect("1", "DEL", key)
			}
			return expect("OK", "SET", key, value)
		})
	}

	r := &room{trial: t, talk: 3}
	r.join = func(name, address string) (*member, error) {
		args := clientArgs("redis-cli", address, "SUBSCRIBE", "room")
		m, err := t.startClient(name, exec.Command(args[0], args[1:]...))
		if err != nil {
			return nil, err
		}
		m.send = func(text string) error {
			_, err := call(address, "PUBLISH", "room", text)
			return err
		}
		_, err = t.awaitLine(m, "room")
		return m, err
	}
	r.checkEmpty = func([]string) error { return expect("0", "PUBLISH", "room", "anybody") }
	return model{story: story, spans: []span{r.span}, pause: 100 * time.Millisecond}
}

// A broker models mochi-mqtt, with mosquitto's clients: subscribers hear what is published, retained messages and
// the messages of a lasting session stay, wills are sent, and a client that takes over an ID ends its holder.
type broker struct{ *trial }

// sentinel is a retained topic. A subscriber gets it after the topic that it has named first, so no wait is needed
// to see that the first has no message.
const sentinel = "sentinel"

func newBroker(t *trial) model {
	b := broker{t}
	return b.model(b.leaveWills)
}

// newBrokerWithoutRetainedWills models Gmqtt, which sends wills but does not retain them.
func newBrokerWithoutRetainedWills(t *trial) model {
	b := broker{t}
	return b.model(b.leaveWillsToSession)
}

func (b broker) model(leaveWills span) model {
	r := &room{trial: b.trial, talk: 3, join: func(name, address string) (*member, error) {
		m, err := b.subscribe(name, address, "-t", "room")
		if err == nil {
			m.send = func(text string) error { return b.publish(address, "room", text) }
		}
		return m, err
	}}
	return model{story: b.retain, spans: []span{leaveWills, b.keepSession, afterwards(b.takeOver), r.span}, pause: 100 * time.Millisecond}
}

func (b broker) publish(address, topic, text string, args ...string) error {
	_, err := b.runClient(clientArgs("mosquitto_pub", address, append(args, "-q", "1", "-t", topic, "-m", text)...)...)
	return err
}

// subscribe returns when the broker has confirmed the subscription.
func (b broker) subscribe(id, address string, args ...string) (*member, error) {
	tunnel, ended, err := b.openTunnel(address)
	if err != nil {
		return nil, err
	}
	args = append([]string{"-oL"}, clientArgs("mosquitto_sub", tunnel, append(args, "-d", "-i", id)...)...)
	m, err := b.startClient(id, exec.Command("stdbuf", args...))
	if err != nil {
		return nil, err
	}

	// mosquitto_sub would connect again, and hide that its connection broke.
	go func() {
		<-ended
		m.leave()
	}()
	_, err = b.awaitLine(m, "received SUBACK")
	return m, err
}

// openTunnel forwards one connection to the address, and returns its own. It closes the channel when either side
// has hung up.
func (b broker) openTunnel(address string) (string, <-chan struct{}, error) {
	far, err := net.DialTimeout("tcp", address, b.patience)
	if err != nil {
		return "", nil, b.classify(address, err)
	}
	b.atEnd(func() { far.Close() })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	b.atEnd(func() { listener.Close() })

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		near, err := listener.Accept()
		if err != nil {
			return
		}
		defer near.Close()
		go func() {
			io.Copy(far, near)
			far.Close()
		}()
		io.Copy(near, far)
	}()
	return listener.Addr().String(), ended, nil
}

// receiveOne returns the first message that a subscriber gets, as its topic and its text.
func (b broker) receiveOne(args ...string) (line string, err error) {
	m, err := b.subscribe(b.name("reader"), b.next(), append(args, "-F", "message %t %p")...)
	if m != nil {
		defer m.leave()
	}
	if err == nil {
		line, err = b.awaitLine(m, "message ")
	}
	if err != nil && (m == nil || m.isBroken.Load()) {
		return "", b.classify("mosquitto_sub", err)
	}
	b.answered.Add(1)
	return strings.TrimPrefix(line, "message "), err
}

func (b broker) readRetained(topic string) (string, error) {
	line, err := b.receiveOne("-t", topic, "-t", sentinel)
	if text, ok := strings.CutPrefix(line, topic+" "); ok {
		return text, err
	}
	return "", err
}

func (b broker) retain() error {
	topic, text := b.name("retained/"), b.name("v")
	c := b.watch("the retained message of "+topic, "", func() (string, error) { return b.readRetained(topic) })

	// The broker confirms a message after it has retained it.
	return c.change(text, func() error { return b.publish(b.next(), topic, text, "-r") })
}

// leaveWills connects a client with a will to each copy. Each connection then breaks, by the fault or after it.
// The wills are retained, since a subscriber might lose its connection by the same fault.
func (b broker) leaveWills() (func() error, error) {
	if err := b.publish(b.next(), sentinel, "here", "-r"); err != nil {
		return nil, err
	}

	var testators []*member
	for i, address := range b.addresses {
		id := b.name(fmt.Sprintf("at%du", i))
		m, err := b.subscribe(id, address, "-t", "nothing", "--will-topic", "wills/"+id, "--will-payload", "gone", "--will-retain")
		if err != nil {
			return nil, err
		}
		testators = append(testators, m)
	}

	return func() error {
		for _, m := range testators {
			m.leave()
			err := eventually(b.patience, func() error {
				will, err := b.readRetained("wills/" + m.name)
				if err == nil && will != "gone" {
					return fmt.Errorf("the will of %s is not sent", m.name)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// leaveWillsToSession is like leaveWills, but a lasting session without a connection collects the wills.
func (b broker) leaveWillsToSession() (func() error, error) {
	if err := b.publish(b.next(), sentinel, "here", "-r"); err != nil {
		return nil, err
	}
	heir := b.name("heir")
	lasting := []string{"-c", "-q", "1", "-t", heir}
	if _, err := b.runClient(clientArgs("mosquitto_sub", b.next(), append(lasting, "-i", heir, "-E")...)...); err != nil {
		return nil, err
	}

	var testators []*member
	for i, address := range b.addresses {
		id := b.name(fmt.Sprintf("at%du", i))
		m, err := b.subscribe(id, address, "-t", "nothing", "--will-topic", heir, "--will-payload", id+" has gone", "--will-qos", "1")
		if err != nil {
			return nil, err
		}
		testators = append(testators, m)
	}

	return func() error {
		collector, err := b.subscribe(heir, b.next(), lasting...)
		if err != nil {
			return err
		}
		for _, m := range testators {
			m.leave()
			if _, err := b.awaitLine(collector, m.name+" has gone"); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// keepSession has a client subscribe for good and disconnect. It must get the message that it misses.
func (b broker) keepSession() (func() error, error) {
	id := b.name("session")
	lasting := []string{"-c", "-q", "1", "-t", id}
	if _, err := b.runClient(clientArgs("mosquitto_sub", b.next(), append(lasting, "-i", id, "-E")...)...); err != nil {
		return nil, err
	}

	return func() error {
		m, err := b.subscribe(id, b.next(), lasting...)
		if err == nil {
			_, err = b.awaitLine(m, "missed")
		}
		return err
	}, b.publish(b.next(), id, "missed")
}

func (b broker) takeOver() error {
	id := b.name("twin")
	first, err := b.subscribe(id, b.next(), "-t", "nothing")
	if err != nil {
		return err
	}
	if _, err := b.subscribe(id, b.next(), "-t", "nothing"); err != nil {
		return err
	}
	return eventually(b.patience, func() error {
		if !first.isBroken.Load() {
			return fmt.Errorf("two clients are connected as %s", id)
		}
		return nil
	})
}
