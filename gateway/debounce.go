package gateway

import (
	"fmt"
	"net/url"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
)

// debounceParams returns the Debounce in the query of a raise, or nil if it has none. The raise checks the values.
func debounceParams(q url.Values) (*distgear.Debounce, *problem) {
	if !q.Has("debounce") && !q.Has("quiet") && !q.Has("longest") {
		return nil, nil
	}
	if !q.Has("debounce") || !q.Has("quiet") {
		return nil, badRequest("a debounced raise needs both debounce=KEY and quiet=DURATION")
	}

	d := &distgear.Debounce{Key: q.Get("debounce")}
	for _, param := range []struct {
		name  string
		value *time.Duration
	}{{"quiet", &d.Quiet}, {"longest", &d.Longest}} {
		var err error
		if *param.value, err = durations.Parse(q.Get(param.name)); err != nil && q.Has(param.name) {
			return nil, badRequest(fmt.Sprintf("%s=%s is not a duration such as 5s", param.name, q.Get(param.name)))
		}
	}
	return d, nil
}
