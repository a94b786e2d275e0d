package cli

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
)

// completionTimeout limits how long shell completion waits for the gateway.
const completionTimeout = time.Second

// addCompletion sets up shell completion for all commands below root. The gateway supplies the
// candidates for the first argument and for task IDs. File names are never offered.
func (a *app) addCompletion(root *cobra.Command) {
	for _, c := range root.Commands() {
		a.addCompletion(c)
		if c.Name() == "completion" || c.Name() == "help" {
			continue
		}
		c.ValidArgsFunction = func(c *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			return a.candidates(c, args, typed), cobra.ShellCompDirectiveNoFileComp
		}
	}
}

// candidates returns the completions of typed, the argument that follows args. It returns nil if
// none are known or the gateway does not respond.
func (a *app) candidates(c *cobra.Command, args []string, typed string) []string {
	cl, err := a.newClient()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), completionTimeout)
	defer cancel()

	what, prefix := c.Name(), url.Values{"prefix": {typed}}.Encode()
	if p := c.Parent(); p != nil && p.HasParent() { // runs show, executors pause …
		what = p.Name()
	}
	usage := strings.Fields(strings.TrimPrefix(c.Use, c.Name()))

	switch {
	case len(args) == 1 && what == "tasks":
		return cl.completeNames(ctx, "/v1/executors/"+url.PathEscape(args[0])+"/tasks?"+prefix, "tasks", "id", typed)
	case len(args) > 0 || len(usage) == 0:
		return nil
	case what == "tasks", what == "executors":
		return cl.completeNames(ctx, "/v1/executors?"+prefix, "executors", "name", typed)
	case what == "locks", what == "objects", what == "queues", what == "spaces", what == "schedules": // a schedule may be EXECUTOR/NAME
		return cl.completeNames(ctx, "/v1/"+what+"?"+prefix, what, "name", typed)
	case what == "boards", what == "programs":
		return cl.completeNames(ctx, "/v1/"+what+"?"+prefix, what, "name", typed)
	case what == "state":
		return cl.completeNames(ctx, "/v1/states?"+prefix, "states", "name", typed)
	case what == "runs":
		return cl.completeNames(ctx, "/v1/runs", "runs", "id", typed)
	case what == "raise":
		return cl.completeKinds(ctx, typed)
	}
	return nil
}

// completeNames fetches a list from the gateway and returns the values of one field that begin
// with typed.
func (c *client) completeNames(ctx context.Context, path, list, field, typed string) (names []string) {
	var lists map[string]json.RawMessage
	var entries []map[string]json.RawMessage
	if c.call(ctx, "GET", path, nil, &lists) != nil || json.Unmarshal(lists[list], &entries) != nil {
		return nil
	}

	for _, e := range entries {
		var name, of string
		err := json.Unmarshal(e[field], &name)
		if list == "schedules" && json.Unmarshal(e["executor"], &of) == nil {
			name = of + "/" + name
		}
		if err == nil && strings.HasPrefix(name, typed) {
			names = append(names, name)
		}
	}
	return names
}

// completeKinds returns the events and actions of live nodes that begin with typed. The member
// list does not distinguish events from actions.
func (c *client) completeKinds(ctx context.Context, typed string) (kinds []string) {
	var list struct {
		Members []cluster.Member `json:"members"`
	}
	if c.call(ctx, "GET", "/v1/members", nil, &list) != nil {
		return nil
	}

	for _, m := range list.Members {
		if m.State != cluster.Alive {
			continue
		}
		for _, k := range visibleKinds(m) {
			// Leave out the kinds of executors, and the events that only hubs raise.
			if strings.HasPrefix(k, typed) && !strings.Contains(k, ":") && k != distgear.NodeJoin && k != distgear.NodeLost {
				kinds = append(kinds, k)
			}
		}
	}

	slices.Sort(kinds)
	return slices.Compact(kinds)
}
