package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"
)

// measureRate kills and replaces the oldest worker again and again, while a backlog waits for the rate.
func measureRate(o options, c *cluster) (string, error) {
	if err := errors.Join(c.raise(perSecond*int(o.time.Seconds()+30)), c.addWorkers(o.nodes)); err != nil {
		return "", err
	}

	began, kills := time.Now(), 0
	for next := o.between / 2; next < o.time; next += o.between {
		time.Sleep(time.Until(began.Add(next)))
		kill(c.workers[0])
		c.workers, kills = c.workers[1:], kills+1
		if err := c.addWorkers(1); err != nil {
			return "", err
		}
	}
	time.Sleep(time.Until(began.Add(o.time)))

	starts, err := readStarts(c)
	if err != nil {
		return "", err
	}

	busiest, within, first := 0, 0, 0
	for i, at := range starts {
		for at-starts[first] > int64(time.Second) {
			first++
		}
		busiest = max(busiest, i-first+1)
		if since := time.Duration(at - began.UnixNano()); since >= 0 && since < o.time {
			within++
		}
	}

	result := fmt.Sprintf("%d nodes, %d kills in %s: at most %d starts in a second; %.1f %% used", o.nodes, kills, o.time, busiest, 100*float64(within)/perSecond/o.time.Seconds())
	if busiest > perSecond {
		return "", errors.New("the rate was exceeded: " + result)
	}
	return result, nil
}

// readStarts returns the times of the starts in order: of all attempts of the action, or of each run's first handler.
func readStarts(c *cluster) ([]int64, error) {
	b, err := os.ReadFile(startsFile(c.spec.Dir))
	firsts := map[uint64]int64{}
	for i := uint64(0); len(b) >= 16; b, i = b[16:], i+1 {
		number, at := binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))
		if c.spec.Row == actionRate {
			number = i
		}
		if earlier, resumed := firsts[number]; !resumed || at < earlier {
			firsts[number] = at
		}
	}
	return slices.Sorted(maps.Values(firsts)), err
}
