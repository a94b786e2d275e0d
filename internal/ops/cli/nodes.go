package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

func (a *app) nodesCmd() *cobra.Command {
	var watch bool
	var f nodeFilter
	c := &cobra.Command{
		Use: "nodes [PREFIX]", Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.validate(); err != nil {
				return err
			}
			f.prefix = strings.Join(args, "")

			cl, err := a.newClient()
			if err != nil {
				return err
			}
			if watch {
				return a.watchNodes(c.Context(), cl, &f)
			}

			var list struct {
				Members []json.RawMessage `json:"members"`
			}
			if err := cl.call(c.Context(), "GET", "/v1/members", nil, &list); err != nil {
				return err
			}

			var found []listedNode
			for _, raw := range list.Members {
				n := listedNode{raw: raw}
				if err := a.decode(raw, &n.Member); err != nil {
					return err
				}
				if f.matches(&n.Member) {
					found = append(found, n)
				}
			}
			slices.SortStableFunc(found, newestFirst)

			if a.JSON {
				for _, n := range found {
					if err := a.PrintResult(string(n.raw)); err != nil {
						return err
					}
				}
				return nil
			}

			rows := [][]string{{"NAME", "STATE", "SINCE", "CPU", "MEMORY", "IN FLIGHT", "LABELS", "HANDLES"}}
			for _, n := range found {
				rows = append(rows, memberRow(n.Member))
			}
			return a.PrintTable(append(rows, programTables(c.Context(), cl, &f)...))
		},
	}

	fs := c.Flags()
	fs.BoolVarP(&watch, "watch", "w", false, "keep running, and write each change")
	fs.StringArrayVar(&f.states, "state", nil, "list nodes in this `state`: "+strings.Join(nodeStates(), ", ")+"; may be repeated")
	fs.StringVar(&f.handles, "handles", "", "list nodes that handle this `event` or action")
	return c
}

// nodeFilter selects the nodes to list.
type nodeFilter struct {
	prefix, handles string
	states          []string
}

func nodeStates() (all []string) {
	for _, s := range []cluster.State{cluster.Joining, cluster.Alive, cluster.Suspect, cluster.Left, cluster.Lost} {
		all = append(all, s.String())
	}
	return all
}

func (f *nodeFilter) validate() error {
	for _, s := range f.states {
		if !slices.Contains(nodeStates(), s) {
			return command.Errorf(command.Usage, "%s is not a node state: want one of %s", s, strings.Join(nodeStates(), ", "))
		}
	}
	return nil
}

func (f *nodeFilter) matches(m *cluster.Member) bool {
	return strings.HasPrefix(string(m.Name), f.prefix) && (len(f.states) == 0 || slices.Contains(f.states, m.State.String())) &&
		(f.handles == "" || slices.Contains(m.Kinds, f.handles))
}

// listedNode is a member together with the JSON that the gateway sent for it.
type listedNode struct {
	cluster.Member

	raw json.RawMessage
}

// newestFirst orders current members before those that left or were lost, and each group from
// newest to oldest.
func newestFirst(x, y listedNode) int {
	gone := func(m *cluster.Member) int {
		if m.State == cluster.Left || m.State == cluster.Lost {
			return 1
		}
		return 0
	}
	return cmp.Or(gone(&x.Member)-gone(&y.Member), y.Since.Compare(x.Since), cmp.Compare(x.Name, y.Name))
}

// visibleKinds returns the kinds that a member handles, without the internal ones, which nodes
// use to describe their kinds to each other.
func visibleKinds(m cluster.Member) []string {
	return slices.DeleteFunc(slices.Clone(m.Kinds), func(k string) bool { return strings.HasPrefix(k, "_") })
}

func memberRow(m cluster.Member) []string {
	var labels []string
	for k, v := range m.Labels {
		labels = append(labels, k+"="+v)
	}
	slices.Sort(labels)

	kinds := visibleKinds(m)
	if len(kinds) > 8 {
		kinds = append(slices.Clone(kinds[:8]), fmt.Sprintf("and %d more", len(kinds)-8))
	}

	return []string{
		string(m.Name), m.State.String(), formatAge(m.Since), fmt.Sprintf("%.0f%%", 100*m.Load.CPU), fmt.Sprintf("%d MiB", m.Load.Memory>>20),
		fmt.Sprint(m.Load.InFlight), cmp.Or(strings.Join(labels, ","), "-"), cmp.Or(strings.Join(kinds, ","), "-"),
	}
}

// watchNodes prints a line for each node and each change of state, until it is interrupted.
func (a *app) watchNodes(ctx context.Context, cl *client, f *nodeFilter) error {
	return a.watchWithReconnect(ctx, func(seen func()) error { return a.watchNodesOnce(ctx, cl, f, seen) })
}

func (a *app) watchNodesOnce(ctx context.Context, cl *client, f *nodeFilter, seen func()) error {
	for m, err := range streamValues[cluster.Member](ctx, cl, "/v1/members", "member") {
		if err != nil {
			return err
		}
		seen()
		if !f.matches(&m) {
			continue
		}

		text := fmt.Sprintf("%s  %-8s %s  (incarnation %d)  %s", m.Since.Local().Format("15:04:05.000"), m.State, m.Name, m.Incarnation, strings.Join(visibleKinds(m), ","))
		if a.JSON {
			b, err := json.Marshal(m)
			if err != nil {
				return command.Errorf(command.Unknown, "%w", err)
			}
			text = string(b)
		}
		if err := a.PrintResult(text); err != nil {
			return err
		}
	}
	return command.Errorf(command.Unreachable, "the hub at %s has left", cl.base)
}
