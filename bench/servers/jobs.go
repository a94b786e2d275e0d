package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// jobsKind gives each copy a folder of its own, since the server locks it.
func jobsKind() kind {
	prepare := func(dir string) (err error) {
		for i := range copies {
			err = errors.Join(err, os.Mkdir(filepath.Join(dir, fmt.Sprint("data", i)), 0o755))
		}
		return err
	}
	return kind{newModel: newJobs, launch: launch{
		port: 4151, args: []string{"-data-path", "data{copy}", "-node-id", "1", "-log-level", "warn"}, prepare: prepare, greeting: httpGreeting,
	}}
}

// jobs models nsqd: a published job comes until a consumer has finished it, and never afterwards; a deferred one comes
// when it is due; each channel gets all messages of its topic; and an ephemeral channel ends with its consumer.
type jobs struct {
	*trial
	topic, later string // new for each state, since the copies keep their folders

	open     sync.Map // the published jobs that no consumer has tried to finish
	finished uniqueSet
}

func newJobs(t *trial) model {
	j := &jobs{trial: t, topic: fmt.Sprint("jobs", time.Now().UnixNano())}
	j.later = j.topic + "later"
	return model{story: j.publishAndWork, spans: []span{j.deferJob, j.abandonJob, j.broadcast}}
}

// A consumer is a connection that has subscribed to a channel.
type consumer struct {
	net.Conn
	*trial
}

// jobTimeout is how long a consumer may keep a job before it comes again. The server allows no less.
const jobTimeout = time.Second

func (j *jobs) subscribe(address, topic, channel string, ready int) (*consumer, error) {
	conn, err := j.dialPort(address, "4150")
	if err != nil {
		return nil, err
	}
	c := &consumer{conn, j.trial}

	options := fmt.Sprintf(`{"msg_timeout":%d,"output_buffer_size":-1}`, jobTimeout.Milliseconds())
	size := binary.BigEndian.AppendUint32(nil, uint32(len(options)))
	fmt.Fprintf(c, "  V2IDENTIFY\n%s%sSUB %s %s\nRDY %d\n", size, options, topic, channel, ready)
	for range 2 {
		kind, data, err := c.readFrame()
		if err == nil && kind != responseFrame {
			err = fmt.Errorf("SUB %s answers %q", topic, data)
		}
		if err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

const (
	responseFrame = iota
	errorFrame
	messageFrame
)

func (c *consumer) readFrame() (kind uint32, data string, err error) {
	var head struct{ Size, Kind uint32 }
	if err := binary.Read(c, binary.BigEndian, &head); err != nil {
		return 0, "", c.classify("a consumer", err)
	}
	rest := make([]byte, head.Size-4)
	if _, err := io.ReadFull(c, rest); err != nil {
		return 0, "", c.classify("a consumer", err)
	}
	if string(rest) == "_heartbeat_" {
		fmt.Fprint(c, "NOP\n")
		return c.readFrame()
	}
	return head.Kind, string(rest), nil
}

func (c *consumer) receive() (id, body string, err error) {
	kind, data, err := c.readFrame()
	if err != nil {
		return "", "", err
	}
	if kind != messageFrame {
		return "", "", fmt.Errorf("a consumer receives %q", data)
	}
	return data[10:26], data[26:], nil
}

// finish reports whether the job was still the consumer's, and is now finished. The server confirms no FIN, so a
// TOUCH of an unknown job follows, which it refuses.
func (c *consumer) finish(id string) (bool, error) {
	fmt.Fprintf(c, "RDY 0\nFIN %s\nTOUCH 0000000000000000\n", id)
	for {
		kind, data, err := c.readFrame()
		if err != nil || kind == errorFrame {
			return strings.HasPrefix(data, "E_TOUCH_FAILED"), err
		}
	}
}

func (j *jobs) publish(address, query, body string) error {
	a, err := j.sendTo(address, "POST /pub?topic="+query, body)
	if err == nil && a.status != http.StatusOK {
		return a.unexpected()
	}
	return err
}

// publishAndWork publishes more than it finishes, so a job is always there for it.
func (j *jobs) publishAndWork() error {
	for range 2 {
		body := j.name("job")
		j.open.Store(body, true)
		if err := j.publish(j.next(), j.topic, body); err != nil {
			j.open.Delete(body)
			return err
		}
	}
	return j.work()
}

func (j *jobs) work() error {
	c, err := j.subscribe(j.next(), j.topic, "workers", 1)
	if err != nil {
		return err
	}
	defer c.Close()
	id, body, err := c.receive()
	if err != nil {
		return err
	}

	isFinished, err := c.finish(id)
	if isFinished || err != nil {
		j.open.Delete(body)
	}
	if isFinished {
		return j.finished.add("the finished job", body)
	}
	return err
}

// abandonJob has a consumer hang up on a job. After the fault that job must come again, and so must all other open ones.
func (j *jobs) abandonJob() (func() error, error) {
	body := j.name("abandoned")
	j.open.Store(body, true)
	if err := j.publish(j.next(), j.topic, body); err != nil {
		return nil, err
	}
	c, err := j.subscribe(j.next(), j.topic, "workers", 1)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	_, _, err = c.receive()
	return j.drain, err
}

func (j *jobs) drain() error {
	for body := range j.open.Range {
		for isOpen := true; isOpen; _, isOpen = j.open.Load(body) {
			if err := j.work(); err != nil {
				return fmt.Errorf("%s does not come: %w", body, err)
			}
		}
	}
	return nil
}

func (j *jobs) deferJob() (func() error, error) {
	const delay = 1500 * time.Millisecond
	body, due := j.name("deferred"), time.Now().Add(delay)

	return func() error {
		c, err := j.subscribe(j.next(), j.later, "workers", 1)
		if err != nil {
			return err
		}
		defer c.Close()

		// The job of an earlier step comes again if the judge was too slow to finish it.
		for got := ""; got != body; {
			var id string
			if id, got, err = c.receive(); err != nil {
				return fmt.Errorf("%s does not come: %w", body, err)
			}
			fmt.Fprintf(c, "FIN %s\n", id)
		}
		if early := time.Until(due); early > clockSlack {
			return fmt.Errorf("%s comes %v early", body, early)
		}
		return nil
	}, j.publish(j.next(), fmt.Sprint(j.later, "&defer=", delay.Milliseconds()), body)
}

// broadcast has clients talk in a topic, in which each has an ephemeral channel.
func (j *jobs) broadcast() (func() error, error) {
	topic := j.name(j.topic + "room")
	r := &room{trial: j.trial, talk: 3}
	r.join = func(name, address string) (*member, error) {
		c, err := j.subscribe(address, topic, name+"#ephemeral", 100)
		if err != nil {
			return nil, err
		}
		c.SetDeadline(time.Time{})

		m := &member{name: name, leave: func() { c.Close() }}
		m.send = func(text string) error { return j.publish(address, topic, text) }
		isKnown := map[string]bool{}
		j.listen(m, func() (string, error) {
			kind, data, err := c.readFrame()
			if kind != messageFrame {
				return "", err
			}

			// A message comes again if its FIN is late.
			id := data[10:26]
			fmt.Fprintf(c, "FIN %s\n", id)
			if isKnown[id] {
				return "", nil
			}
			isKnown[id] = true
			return data[26:], nil
		})
		return m, nil
	}

	r.checkEmpty = func([]string) error {
		a, err := j.expect(http.StatusOK, "GET /stats?format=json&include_mem=false&topic="+topic, "")
		if n := strings.Count(a.body, "#ephemeral"); n > 0 {
			return fmt.Errorf("%d ephemeral channels stay after their consumers have left", n)
		}
		return err
	}
	return r.span()
}
