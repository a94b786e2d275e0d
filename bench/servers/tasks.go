package main

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	taskLocation  = "projects/judged/locations/here"
	standingQueue = taskLocation + "/queues/standing" // the server creates it at each start
)

// tasksKind provides the key that the server reads at its start.
func tasksKind() kind {
	k := grpcKind(8123, newTasks, "-host", "0.0.0.0", "-queue", standingQueue)
	k.prepare = func(dir string) error {
		key, err := rsa.GenerateKey(nil, 2048)
		if err != nil {
			return err
		}
		text := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
		return os.WriteFile(filepath.Join(dir, "oidc.key"), text, 0o600)
	}
	return k
}

// tasks models an emulator of Google's Cloud Tasks: a task stays until it is deleted or has been delivered, and is
// delivered when it is due. The clients are also the HTTP server to which it is delivered.
type tasks struct {
	*trial
	created string // a queue that the clients have created
	names   uniqueSet

	deliveriesMu sync.Mutex
	deliveries   map[string][]time.Time // by path
}

func newTasks(t *trial) model {
	q := &tasks{trial: t, deliveries: map[string][]time.Time{}}
	return model{story: q.keepTask, spans: []span{q.deliverAcrossFault}}
}

func (q *tasks) call(method string, request ...protoMessage) (protoMessage, error) {
	return q.callGRPC("google.cloud.tasks.v2.CloudTasks/"+method, request...)
}

func (q *tasks) create(queue, target string, due time.Time) (name string, err error) {
	scheduleTime := messageField(4, intField(1, due.Unix()), intField(2, int64(due.Nanosecond())))
	task, err := q.call("CreateTask", textField(1, queue), messageField(2, messageField(3, textField(1, target)), scheduleTime))
	if err != nil {
		return "", err
	}
	return task.text(1), q.names.add("the task", task.text(1))
}

// keepTask creates a task that is never due, and deletes every other one.
func (q *tasks) keepTask() error {
	target := q.name("http://127.0.0.1/never")
	name, err := q.create(standingQueue, target, time.Now().AddDate(1, 0, 0))
	if err != nil {
		return err
	}

	c := q.watch("the target of "+name, target, func() (string, error) {
		task, err := q.call("GetTask", textField(1, name))
		if errors.Is(err, grpcFailedPrecondition) {
			return "deleted", nil
		}
		return task.field(3).text(1), err
	})
	if err := c.check(); err != nil || rand.IntN(2) == 0 {
		return err
	}
	return q.changeSoon(c, "deleted", func() error {
		_, err := q.call("DeleteTask", textField(1, name))
		return err
	})
}

func (q *tasks) recordDelivery(_ http.ResponseWriter, r *http.Request) {
	q.deliveriesMu.Lock()
	defer q.deliveriesMu.Unlock()
	q.deliveries[r.URL.Path] = append(q.deliveries[r.URL.Path], time.Now())
}

// deliverAcrossFault schedules tasks in both queues, before the fault and after it.
func (q *tasks) deliverAcrossFault() (func() error, error) {
	target, err := q.serveForStep(q.recordDelivery)
	if err != nil {
		return nil, err
	}
	if q.created == "" {
		q.created = q.name(taskLocation + "/queues/q")
		if _, err := q.call("CreateQueue", textField(1, taskLocation), messageField(2, textField(1, q.created))); err != nil {
			return nil, err
		}
	}

	var checks flow
	schedule := func(delay time.Duration) error {
		for _, queue := range []string{standingQueue, q.created} {
			path, due := q.name("/task"), time.Now().Add(delay)
			if _, err := q.create(queue, "http://"+target+path, due); err != nil {
				return err
			}
			checks = append(checks, func() error { return q.awaitDelivery(path, due) })
		}
		return nil
	}

	return func() error {
		if err := schedule(0); err != nil {
			return err
		}
		return append(checks, q.awaitEmptyQueue).run()
	}, schedule(700 * time.Millisecond)
}

func (q *tasks) awaitDelivery(path string, due time.Time) error {
	var times []time.Time
	isDelivered := q.await(func() bool {
		q.deliveriesMu.Lock()
		defer q.deliveriesMu.Unlock()
		times = q.deliveries[path]
		return len(times) > 0
	})

	switch {
	case !isDelivered:
		return fmt.Errorf("the task for %s is not delivered within %v", path, q.patience)
	case due.Sub(times[0]) > clockSlack:
		return fmt.Errorf("the task for %s is delivered %v early", path, due.Sub(times[0]))
	case len(times) > 1 && !q.hasFault: // a broken connection makes the server retry
		return fmt.Errorf("the task for %s is delivered %d times", path, len(times))
	}
	return nil
}

func (q *tasks) awaitEmptyQueue() error {
	return eventually(q.patience, func() error {
		list, err := q.call("ListTasks", textField(1, q.created))
		if task := list.field(1); task != nil {
			return fmt.Errorf("%s is listed after its delivery", task.text(1))
		}
		return err
	})
}
