package scrape

import (
	"context"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/record"
)

// AddNode adds what the node itself has counted. It sends no message.
func (s *Scrape) AddNode(ctx context.Context, node *nodeapi.Node) {
	s.add("distgear_build_info", "Always 1; the label has the version of DistGear.", 1, "version", distgear.Version)
	s.add("distgear_node_session_valid", "1 while the node may run work; 0 if its session has lapsed or it has left.", oneIf(!node.HasLeft() && node.LeaseValid()))

	s.addWork(&node.Meters)
	s.addLocks(&node.Meters)
	if node.Links != nil {
		s.addLinks(node.Links)
	}

	counts := node.RunStates()
	for _, state := range []record.RunState{record.Running, record.Cancelling, record.RollingBack, record.Stuck} {
		s.add("distgear_runs_active", "Runs that the node drives now.", float64(counts[string(state)]), "state", snakeCase(string(state)))
	}

	request := tasks.NodeRequest{Query: ledger.Query{What: proto.QueryExecutors, Limit: proto.MaxSummarized}}
	answers, _, _ := tasks.AskNodes(ctx, node, node.Name, &request) // a node that has left has no executors
	for _, a := range answers {
		for _, x := range a.Page.Executors[:min(len(a.Page.Executors), proto.MaxSummarized)] {
			s.addExecutor(&x, time.Now().UnixMilli(), false)
		}
	}
}

func (s *Scrape) addWork(m *observe.Meters) {
	served := []observe.Outcome{observe.OK, observe.FailedClean, observe.FailedDirty, observe.NeverRan, observe.Unknown}
	ended := []observe.Outcome{observe.OK, observe.Failed, observe.RolledBack, observe.Cancelled}

	s.addOutcomes("distgear_commands_total", "Commands that the node has served.", &m.Commands, "kind", served)
	s.addOutcomes("distgear_task_attempts_total", "Attempts of tasks that the node's workers have made.", &m.Tasks, "kind", served)
	s.addOutcomes("distgear_runs_total", "Runs that have ended on the node.", &m.Runs, "event", ended)
	s.addOutcomes("distgear_plans_total", "Plans that have ended on the node.", &m.Plans, "event", ended)
	s.addOutcomes("distgear_steps_total", "Steps of the node's plans that have ended, after their retries.", &m.Steps, "kind", served)
	s.addOutcomes("distgear_undos_total", "Undos of the node's plans that have succeeded or got stuck.", &m.Undos, "kind", []observe.Outcome{observe.OK, observe.Stuck})

	s.addDurations("distgear_command_duration_seconds", "Time that the handlers of commands took.", &m.Commands, "kind")
	s.addDurations("distgear_task_duration_seconds", "Time that the attempts of tasks took.", &m.Tasks, "kind")
	s.addDurations("distgear_run_duration_seconds", "Time from the start of a run to its end.", &m.Runs, "event")
}

// addOutcomes adds the zero counts too: rate() misses the first increase of a series that was absent.
func (s *Scrape) addOutcomes(name, help string, f *observe.Family, label string, outcomes []observe.Outcome) {
	for kind, m := range f.All() {
		for _, o := range outcomes {
			s.add(name, help, float64(m.Outcomes[o].Read()), label, kind, "outcome", o.String())
		}
	}
}

func (s *Scrape) addDurations(name, help string, f *observe.Family, label string) {
	for kind, m := range f.All() {
		s.addHistogram(name, help, m.Durations.Read(), label, kind)
	}
}

func (s *Scrape) addLocks(m *observe.Meters) {
	s.add("distgear_lock_acquisitions_total", "Acquisitions of locks by the node's goroutines.", float64(m.LockAcquisitions.Read()))
	s.add("distgear_lock_handoffs_total", "Times that the node had to pass a lock on to a node that waited.", float64(m.LockHandoffs.Load()))
	s.addHistogram("distgear_lock_wait_seconds", "Waits for a lock that the node could not grant immediately.", m.LockWait.Read())
	s.addHistogram("distgear_lock_hold_seconds", "Time from the acquisition of a lock to its release.", m.LockHold.Read())
}

func (s *Scrape) addLinks(e *transport.Endpoint) {
	links, inFlight := e.Usage()
	s.add("distgear_links", "Links to other nodes and to the hub.", float64(links))
	s.add("distgear_links_direct", "Links that have a direct connection, and do not pass the hub.", float64(e.Counters.Direct.Load()))
	s.add("distgear_link_commands_in_flight", "Commands that the node has sent and that have no report yet.", float64(inFlight))

	c := &e.Counters
	s.add("distgear_link_sent_messages_total", "Messages sent over links.", float64(c.MessagesSent.Load()))
	s.add("distgear_link_received_messages_total", "Messages received over links.", float64(c.MessagesReceived.Load()))
	s.add("distgear_link_sent_bytes_total", "Size of the messages sent over links.", float64(c.BytesSent.Load()))
	s.add("distgear_link_received_bytes_total", "Size of the messages received over links.", float64(c.BytesReceived.Load()))
	s.add("distgear_link_reconnects_total", "Times that the node's connection has come back.", float64(c.Reconnected.Load()))

	for reason, n := range map[string]uint64{"overloaded": c.Overloaded.Load(), "timeout": c.TimedOut.Load(), "peer_gone": c.PeerEnded.Load()} {
		s.add("distgear_link_failures_total", "Commands that a link refused, or that got no report.", float64(n), "reason", reason)
	}
}
