package main

import (
	"net/http"
	"regexp"
	"strconv"
	"time"
)

// sums models prom-aggregation-gateway, which adds up pushed counters: each answered push counts once, in a series of
// its own and in one that all clients share.
type sums struct {
	*trial
	common string // the job of the shared series
	pushes tally
}

func newSums(t *trial) model {
	s := &sums{trial: t, common: t.name("common")}
	pushCommon := func() error { return s.pushes.count(func() error { return s.push(s.common) }) }
	return model{story: flow{s.pushTwice, pushCommon}.run, spans: []span{afterwards(s.checkCommon)}, pause: 50 * time.Millisecond}
}

func (s *sums) push(job string) error {
	_, err := s.expect(http.StatusAccepted, "POST /metrics/job/"+job, "# TYPE judged counter\njudged 1\n", "Content-Type", "text/plain")
	return err
}

func (s *sums) read(job string) (string, error) {
	a, err := s.expect(http.StatusOK, "GET /metrics", "")
	if match := regexp.MustCompile(`judged\{job="` + job + `"\} (.*)`).FindStringSubmatch(a.body); match != nil {
		return match[1], err
	}
	return "0", err
}

func (s *sums) pushTwice() error {
	job := s.name("job")
	c := s.watch("the counter of "+job, "0", func() (string, error) { return s.read(job) })
	for _, sum := range []string{"1", "2"} {
		if err := c.change(sum, func() error { return s.push(job) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *sums) checkCommon() error {
	sum, err := s.read(s.common)
	if err != nil {
		return err
	}
	count, err := strconv.ParseInt(sum, 10, 64)
	if err != nil {
		return err
	}
	return s.pushes.check("the common series", count)
}
