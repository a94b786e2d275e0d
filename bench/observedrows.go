package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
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

// observedCommandsTrial measures in an order that cancels a steady drift of the machine.
func observedCommandsTrial(sp spec, o options) (map[string]float64, error) {
	rates := map[bool]float64{}
	for _, observed := range []bool{false, true, true, false} {
		sp.Row, sp.Observed = "commands-string", observed
		v, err := pairTrial(sp, o)
		if err != nil {
			return nil, err
		}
		rates[observed] += v["rate"]
	}
	return map[string]float64{"share": rates[true] / rates[false]}, nil
}

func observedIdleTrial(sp spec, o options) (map[string]float64, error) {
	var c processes
	defer c.stop()

	url := ""
	for _, p := range [][2]string{{"distgear", "hub"}, {"distgear", "worker"}, {"observed", "worker"}} {
		child, err := o.programs.startMinimal(p[0], p[1], url)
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

func scrape(url string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	_, err = io.Copy(io.Discard, response.Body)
	return err
}
