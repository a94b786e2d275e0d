package main

import (
	"fmt"
	"net/http"
	"regexp"
	"time"
)

// statsdPort takes the lines of StatsD. The kind's port is that of /metrics.
const statsdPort = "24780"

// statsdCounters models Prometheus's statsd_exporter: each line adds to its counter once, and a value that a client
// has read stays.
type statsdCounters struct{ *trial }

func newStatsdCounters(t *trial) model {
	s := statsdCounters{t}
	return model{story: s.countBriefly, spans: []span{s.countAcrossFault}, pause: 100 * time.Millisecond}
}

// newCounter returns a function that increments a new counter and waits for its value.
func (s statsdCounters) newCounter() (increment func() error) {
	name, count := s.name("judged"), 0
	line := regexp.MustCompile(`(?m)^` + name + ` (.*)$`)
	c := s.watch("the counter "+name, "0", func() (string, error) {
		a, err := s.expect(http.StatusOK, "GET /metrics", "")
		if match := line.FindStringSubmatch(a.body); match != nil {
			return match[1], err
		}
		return "0", err
	})

	return func() error {
		count++
		sum := fmt.Sprint(count)
		return s.changeSoon(c, sum, func() error {
			if err := s.sendLine(name + ":1|c"); err != nil || !s.disturbed.Load() {
				return err
			}

			// StatsD has no responses, so any fault may lose a line unnoticed.
			return eventually(500*time.Millisecond, func() error {
				if value, _ := c.read(); value != sum {
					return fmt.Errorf("the line for %s: %w", name, errBroken)
				}
				return nil
			})
		})
	}
}

func (s statsdCounters) sendLine(line string) error {
	conn, err := s.dialPort(s.next(), statsdPort)
	if err == nil {
		defer conn.Close()
		_, err = fmt.Fprintln(conn, line)
	}
	if err != nil {
		return s.classify(line, err)
	}
	return nil
}

func (s statsdCounters) countBriefly() error {
	increment := s.newCounter()
	return flow{increment, increment}.run()
}

func (s statsdCounters) countAcrossFault() (func() error, error) {
	increment := s.newCounter()
	return increment, increment()
}
