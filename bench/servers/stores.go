package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/push"
)

const jsonType = "application/json"

// expectJSON is like expect, and decodes the answer into result.
func (t *trial) expectJSON(result any, status int, request, body string, header ...string) error {
	a, err := t.expect(status, request, body, header...)
	if err == nil && json.Unmarshal([]byte(a.body), result) != nil {
		return a.unexpected()
	}
	return err
}

// newUsers models echo's CRUD example: no ID is given twice, and users stay as they were written.
func newUsers(t *trial) model {
	type user struct {
		ID   int
		Name string
	}
	var ids uniqueSet

	return model{story: func() error {
		var created user
		if err := t.expectJSON(&created, http.StatusCreated, "POST /users", `{"name":"new"}`, "Content-Type", jsonType); err != nil {
			return err
		}
		if err := ids.add("the ID", created.ID); err != nil {
			return err
		}

		path := fmt.Sprint("/users/", created.ID)
		c := t.watch(path, "new", func() (string, error) {
			var read user
			err := t.expectJSON(&read, http.StatusOK, "GET "+path, "")
			return read.Name, err
		})
		return t.overwrite(c, func(name string) (err error) {
			if name == "" {
				_, err = t.expect(http.StatusNoContent, "DELETE "+path, "")
			} else {
				_, err = t.expect(http.StatusOK, "PUT "+path, `{"name":"`+name+`"}`, "Content-Type", jsonType)
			}
			return err
		})
	}}
}

// newSessions models the README of scs: a session keeps its message.
func newSessions(t *trial) model {
	return model{story: func() error {
		made, err := t.expect(http.StatusOK, "POST /put", "")
		if err != nil {
			return err
		}
		return t.watch(made.cookie(), "Hello from a session!", func() (string, error) {
			a, err := t.expect(http.StatusOK, "GET /get", "", "Cookie", made.cookie())
			return a.body, err
		}).check()
	}}
}

// newCache models bigcache's server: keys stay as they were written, and the statistics count each answered hit.
func newCache(t *trial) model { return modelCache(t, false) }

// newCacheWithStatistics is for a build that lists the hits in statistics. A kill may lose those since the last check.
func newCacheWithStatistics(t *trial) model { return modelCache(t, true) }

func modelCache(t *trial, killsLoseHits bool) model {
	var hits atomic.Int64

	story := func() error {
		path := t.name("/api/v1/cache/k")
		c := t.watch(path, "", func() (string, error) {
			value, err := t.fetch(path)
			if value != "" {
				hits.Add(1)
			}
			return value, err
		})
		return t.overwrite(c, func(value string) (err error) {
			if value == "" {
				_, err = t.expect(http.StatusOK, "DELETE "+path, "")
			} else {
				_, err = t.expect(http.StatusCreated, "PUT "+path, value)
			}
			return err
		})
	}

	var checked int64
	checkHits := func() error {
		var stats struct{ Hits int64 }
		err := t.expectJSON(&stats, http.StatusOK, "GET /api/v1/stats", "")
		if err == nil && killsLoseHits && t.kills {
			hits.Store(max(min(hits.Load(), stats.Hits), checked))
		}
		if checked = hits.Load(); err == nil && stats.Hits < checked {
			err = fmt.Errorf("the statistics have %d hits, after %d were answered", stats.Hits, checked)
		}
		return err
	}
	return model{story: story, spans: []span{afterwards(checkHits)}}
}

// afterwards returns a span that begins nothing.
func afterwards(check func() error) span {
	return func() (func() error, error) { return check, nil }
}

// A rateLimit models the README of tollbooth, which admits one request each second from each address.
type rateLimit struct {
	*trial

	regularMu    sync.Mutex // one client at a time is the regular, whose address lasts through all faults
	lastAdmitted time.Time  // when its last admitted request was sent
	lastPossible time.Time  // when its last request ended that was admitted, or lost its answer
}

// clockSlack covers the rounding of a limiter's arithmetic.
const clockSlack = 20 * time.Millisecond

func newRateLimit(t *trial) model {
	l := &rateLimit{trial: t}
	return model{story: func() error { return worst([]error{l.askAsRegular(), l.askAsStranger()}) }}
}

func (l *rateLimit) ask(address string) (admitted bool, err error) {
	a, err := l.send("POST /", "", "X-Real-IP", address)
	if err == nil && a.status != http.StatusOK && a.status != http.StatusTooManyRequests {
		err = a.unexpected()
	}
	return a.status == http.StatusOK, err
}

func (l *rateLimit) askAsRegular() error {
	l.regularMu.Lock()
	defer l.regularMu.Unlock()

	began := time.Now()
	admitted, err := l.ask("192.0.2.1")
	switch {
	case err != nil:
		l.lastPossible = time.Now()
	case admitted && time.Since(l.lastAdmitted) < time.Second-clockSlack:
		return fmt.Errorf("one address is admitted twice within %v", time.Since(l.lastAdmitted))
	case admitted:
		l.lastAdmitted, l.lastPossible = began, time.Now()
	case began.Sub(l.lastPossible) > time.Second+clockSlack:
		return fmt.Errorf("an address is refused %v after it was last admitted", began.Sub(l.lastPossible))
	}
	return err
}

// askAsStranger sends three requests at once from a new address.
func (l *rateLimit) askAsStranger() error {
	number := l.serial.Add(1)
	address, began := fmt.Sprintf("198.18.%d.%d", number/256, number%256), time.Now()

	var admitted atomic.Int64
	err := worst(atOnce(copies, func(int) error {
		ok, err := l.ask(address)
		if ok {
			admitted.Add(1)
		}
		return err
	}))

	took := time.Since(began)
	if n := admitted.Load(); n > 1+int64((took+clockSlack)/time.Second) || n == 0 && err == nil {
		return fmt.Errorf("of three requests from a new address, %d are admitted within %v", n, took)
	}
	return err
}

// metrics models the Pushgateway, with Prometheus's client: pushed values stay, two pushes that give one name
// different types are not both accepted, and /metrics always answers.
type metrics struct{ *trial }

func newMetrics(t *trial) model {
	m := metrics{t}
	return model{story: m.pushValue, spans: []span{afterwards(m.pushConflicts)}, pause: 100 * time.Millisecond}
}

// Do lets Prometheus's client send through the trial.
func (m metrics) Do(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	a, err := m.send(r.Method+" "+r.URL.RequestURI(), string(body), "Content-Type", r.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	if a.status == http.StatusBadRequest {
		return nil, fmt.Errorf("%w: %w", errPushRefused, a.unexpected())
	}
	return &http.Response{StatusCode: a.status, Body: io.NopCloser(bytes.NewBufferString(a.body))}, nil
}

var errPushRefused = errors.New("the push is refused")

func (m metrics) push(job string, metric prometheus.Collector) error {
	return push.New("http://gateway", job).Client(m).Collector(metric).Push()
}

func (m metrics) pushValue() error {
	job, value := m.name("job"), m.serial.Add(1)
	line := regexp.MustCompile(`(?m)^judged\{instance="",job="` + job + `"\} (.*)$`)
	c := m.watch("the metric of "+job, "", func() (string, error) {
		a, err := m.expect(http.StatusOK, "GET /metrics", "")
		if match := line.FindStringSubmatch(a.body); match != nil {
			return match[1], err
		}
		return "", err
	})

	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "judged"})
	gauge.Set(float64(value))
	return c.change(strconv.FormatInt(value, 10), func() error { return m.push(job, gauge) })
}

func (m metrics) pushConflicts() error {
	for range 4 {
		name := m.name("conflict")
		rivals := []prometheus.Collector{
			prometheus.NewGauge(prometheus.GaugeOpts{Name: name}), prometheus.NewCounter(prometheus.CounterOpts{Name: name}),
		}

		// The two jobs are always the same, so each push replaces the last, and the state does not grow.
		errs := atOnce(len(rivals), func(i int) error { return m.push(fmt.Sprint("rival", i), rivals[i]) })
		switch err := errors.Join(errs...); {
		case err == nil:
			return fmt.Errorf("%s is accepted as a gauge and as a counter", name)
		case errs[0] != nil && errs[1] != nil, !errors.Is(err, errPushRefused):
			return err
		}
	}
	_, err := m.expect(http.StatusOK, "GET /metrics", "")
	return err
}

// queuesConfig has the server make a queue at each start, which must not replace the one in the state.
const queuesConfig = "Local:\n  Host: goaws\n  Port: 4100\n  Queues:\n    - Name: configured\n"

// queues models goaws, with the JSON protocol of SQS: each sent message is received once, a new queue can be used
// at once, and a message that is not deleted comes back.
type queues struct {
	*trial

	sent         sync.Map // the messages whose sending was answered
	received     uniqueSet
	lostReceipts atomic.Int64
	hiding       string // the queue in which the last step has hidden a message for a second
}

type queuedMessage struct{ Body, ReceiptHandle string }

func newQueues(t *trial) model {
	q := &queues{trial: t}
	return model{story: q.sendAndReceive, spans: []span{q.hideMessage, afterwards(q.drain)}}
}

func (q *queues) call(action, queue string, fields map[string]any) ([]queuedMessage, error) {
	fields["QueueName"], fields["QueueUrl"] = queue, "http://goaws:4100/queue/"+queue
	body, _ := json.Marshal(fields)
	a, err := q.expect(http.StatusOK, "POST /", string(body), "Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+action)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", action, err)
	}

	var result struct{ Messages []queuedMessage }
	if a.body != "" && json.Unmarshal([]byte(a.body), &result) != nil {
		return nil, a.unexpected()
	}
	return result.Messages, nil
}

func (q *queues) sendAndReceive() error {
	for range 2 {
		body := q.name("m")
		if _, err := q.call("SendMessage", "configured", map[string]any{"MessageBody": body}); err != nil {
			return err
		}
		q.sent.Store(body, true)
	}

	// Every story sends more than it receives, so the queue is never empty here.
	found, err := q.receive()
	if err == nil && !found {
		return errors.New("a queue is empty after two messages were sent to it")
	}
	return err
}

func (q *queues) receive() (found bool, err error) {
	messages, err := q.call("ReceiveMessage", "configured", map[string]any{"VisibilityTimeout": 3600})
	if err != nil {
		q.lostReceipts.Add(1)
	}
	if len(messages) == 0 {
		return false, err
	}
	if err := q.received.add("the message", messages[0].Body); err != nil {
		return true, err
	}
	_, err = q.call("DeleteMessage", "configured", map[string]any{"ReceiptHandle": messages[0].ReceiptHandle})
	return true, err
}

func (q *queues) drain() (err error) {
	for found := true; found; {
		if found, err = q.receive(); err != nil {
			return err
		}
	}

	var missing []string
	for body := range q.sent.Range {
		if _, ok := q.received.seen.Load(body); !ok {
			missing = append(missing, body.(string))
		}
	}
	if lost := q.lostReceipts.Swap(0); int64(len(missing)) > lost {
		return fmt.Errorf("the messages %s are gone, and only %d answers to ReceiveMessage were lost", strings.Join(missing, ", "), lost)
	}
	q.sent.Clear()
	return nil
}

// hideMessage makes a queue while no story runs, since the server reads its map of queues without a lock. The
// message is due a step later, which saves the wait.
func (q *queues) hideMessage() (func() error, error) {
	awaitMessage := func(queue string) error {
		return eventually(q.patience, func() error {
			messages, err := q.call("ReceiveMessage", queue, map[string]any{"VisibilityTimeout": 1})
			if err == nil && len(messages) != 1 {
				return fmt.Errorf("the message of %s is not visible", queue)
			}
			return err
		})
	}

	earlier := q.hiding
	q.hiding = q.name("queue")
	if _, err := q.call("CreateQueue", q.hiding, map[string]any{}); err != nil {
		return nil, err
	}
	if _, err := q.call("SendMessage", q.hiding, map[string]any{"MessageBody": "hidden"}); err != nil {
		return nil, err
	}
	return func() error {
		if earlier == "" {
			return nil
		}
		return awaitMessage(earlier)
	}, awaitMessage(q.hiding)
}
