package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/moments"
	"github.com/distgear/distgear/record"
)

// parseRunQuery parses the parameters that select runs. others are the further parameters of the route.
func parseRunQuery(r *http.Request, others ...string) (query record.Query, q url.Values, p *problem) {
	if q, p = parseQuery(r, append(others, "label", "event", "state", "since", "until")...); p != nil {
		return query, nil, p
	}
	if query.Labels, p = labelsParam(q); p != nil {
		return query, nil, p
	}

	query.Events = q["event"]
	for _, s := range q["state"] {
		state := record.RunState(strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(s)))
		if !slices.Contains(record.RunStates(), state) {
			return query, nil, badRequest(fmt.Sprintf("state=%s is not among %q", s, record.RunStates()))
		}
		query.States = append(query.States, state)
	}

	if query.After, p = momentParam(q, "since"); p == nil {
		query.Before, p = momentParam(q, "until")
	}
	if p == nil && !query.Before.IsZero() && query.Before.Before(query.After) {
		p = badRequest("until is earlier than since")
	}
	return query, q, p
}

// labelsParam parses the query parameters "label". A value may have further equals signs.
func labelsParam(q url.Values) (labels map[string]string, p *problem) {
	for _, label := range q["label"] {
		name, value, ok := strings.Cut(label, "=")
		if !ok {
			return nil, badRequest(fmt.Sprintf("the label %.80q is not NAME=VALUE", label))
		}
		if other, twice := labels[name]; twice && other != value {
			return nil, badRequest(fmt.Sprintf("the label %.80q is given twice: a run has one value for each name", name))
		}

		if labels == nil {
			labels = map[string]string{}
		}
		labels[name] = value
	}
	return labels, nil
}

// momentParam parses a query parameter that is a time or an age. The gateway does not know its client's zone.
func momentParam(q url.Values, name string) (time.Time, *problem) {
	if !q.Has(name) {
		return time.Time{}, nil
	}
	if len(q[name]) > 1 {
		return time.Time{}, badRequest(fmt.Sprintf("the parameter %s is given twice", name))
	}

	at, err := moments.Parse(q.Get(name), time.Now().UTC())
	if err != nil {
		return at, badRequest(name + ": " + err.Error())
	}
	return at, nil
}

// problemOfSearch converts the error of a search, or of a repair that has changed nothing.
func problemOfSearch(err error) *problem {
	if errors.Is(err, distgear.ErrInvalid) {
		return badRequest(err.Error())
	}
	return problemOfQuery(err)
}
