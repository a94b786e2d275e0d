package distgear

import (
	"errors"

	"github.com/distgear/distgear/internal/node/runs/durable"
)

// scheduledRun implements durable.Config.ScheduledRun.
func scheduledRun(event string, options any) (*durable.RunSpec, error) {
	opts, _ := options.([]RaiseOption)
	o, err := parseRaiseOptions(opts)
	if o.id != "" || o.delay != 0 || o.raising.Signal != "" || o.raising.Debounce.Key != "" {
		err = errors.Join(err, errors.New("its Options have an ID, a Delay, a Signal or a Debounce, which are for a single raise"))
	}
	return o.runSpec(event, 0, "", nil), err
}
