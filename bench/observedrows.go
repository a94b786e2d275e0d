package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// observedRows returns the rows that compare DistGear with and without metrics and an unused tracer.
func observedRows(commands, idle func(bool) spec) []row {
	const mebibytes = 1.0 / (1 << 20)
	return []row{
		{
			Name:  "observed-commands",
			What:  "commands-string with metrics and an unused tracer",
			sides: []string{"distgear"},
			size:  commands,
			trial: observedCommandsTrial,
			lines: []line{{value: "share", What: "of the rate without", Unit: "%", scale: 100, bar: bar{limit: 98}}},
		},
		{
			Name:  "observed-idle",
			What:  "resident memory that they add to an idle worker",
			sides: []string{"distgear"},
			size:  idle,
			trial: observedIdleTrial,
			lines: []line{
				{value: "listening", What: "before a scrape", Unit: "MiB", scale: mebibytes, bar: bar{limit: 1, atMost: true}},
				{value: "scraped", What: "after one", Unit: "MiB", scale: mebibytes, bar: bar{limit: 1, atMost: true}},
			},
		},
	}
}

// turnWindow is how long one side of observedCommandsTrial measures before the other has its turn.
const turnWindow = 50 * time.Millisecond

// observedCommandsTrial has two clusters take short turns, because the speed of a machine changes by
// far more than the bar within a second.
func observedCommandsTrial(sp spec, o options) (map[string]float64, error) {
	turns := max(int(sp.Window/turnWindow), 1)
	sp.Row, sp.Warm, sp.Window = "commands-string", turnWindow/2, turnWindow

	var clusters [2]*processes // without and with metrics
	for i := range clusters {
		sp.Observed = i == 1
		c, err := startPair(sp, o)
		if err != nil {
			return nil, err
		}
		defer c.stop() //nolint:revive // both run until the trial ends
		clusters[i] = c
	}

	var rates [2]float64
	for turn := range turns {
		for _, i := range []int{turn % 2, 1 - turn%2} {
			v, err := clusters[i].measure(sp)
			if err != nil {
				return nil, err
			}
			rates[i] += v["rate"]
		}
	}
	return map[string]float64{"share": rates[1] / rates[0]}, nil
}

func observedIdleTrial(sp spec, o options) (map[string]float64, error) {
	var c processes
	defer c.stop()

	url := ""
	for _, p := range [][2]string{{"gear", "hub"}, {"gear", "worker"}, {"observed", "worker"}} {
		child, err := o.programs.startCopy(p[0], p[1], url)
		if err != nil {
			return nil, err
		}
		c.all = append(c.all, child)
		url = c.all[0].Ready.URL
	}
	plain, observed := c.all[1], c.all[2]

	time.Sleep(sp.Settle)
	without, err1 := proc.Resident(fmt.Sprint(plain.Cmd.Process.Pid))
	listening, err2 := proc.Resident(fmt.Sprint(observed.Cmd.Process.Pid))
	err3 := scrape(observed.Ready.URL)
	scraped, err4 := proc.Resident(fmt.Sprint(observed.Cmd.Process.Pid))
	return map[string]float64{"listening": listening - without, "scraped": scraped - without}, errors.Join(err1, err2, err3, err4)
}

// startCopy runs a copy of a minimal program that was written a page at a time. Linux caches the
// linker's output in pieces of up to 2 MiB, which count as resident as a whole: that would move the
// difference of two programs by more than its bar, in either direction.
func (p *programs) startCopy(name, mode, url string) (*proc.Child, error) {
	bin, err := p.build("small/" + name)
	if err != nil {
		return nil, err
	}
	code, err := os.ReadFile(bin)
	if err != nil {
		return nil, err
	}

	f, err := os.CreateTemp(p.dir, name)
	if err != nil {
		return nil, err
	}
	for page := range slices.Chunk(code, os.Getpagesize()) {
		if _, err = f.Write(page); err != nil {
			break
		}
	}
	if err := errors.Join(err, f.Chmod(0o700), f.Close()); err != nil {
		return nil, err
	}
	return p.startBinary(f.Name(), name, mode, url)
}

func scrape(url string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	_, err = io.Copy(io.Discard, response.Body)
	return err
}
