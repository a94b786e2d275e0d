package scrape

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/tasks"
)

// scrapeTimeout is how long a scrape waits for the hub. Prometheus waits 10 s by default.
const scrapeTimeout = 3 * time.Second

// An Inspector answers queries about the ledger, as nodeapi.Node.Inspect does.
type Inspector func(context.Context, ledger.Query) (ledger.Inspection, error)

// AddCluster adds what the deciding hub knows: members, the ledger, and the objects in it. handled is
// nodeapi.Execution.HandlesDurably.
func (s *Scrape) AddCluster(ctx context.Context, inspect Inspector, handled func(event string) bool) {
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()

	status, err := inspect(ctx, ledger.Query{What: ledger.Status})
	up := err == nil && status.Hub != nil
	s.add("distgear_hub_up", "1 if the deciding hub has responded to this scrape.", oneIf(up))
	if !up {
		return
	}
	s.addMembers(status.Hub)
	s.addLedger(&status.Hub.Ledger)
	s.addHubs(status.Hub)
	s.addProcesses(ctx, inspect)
	s.addStateHealth(ctx, inspect)

	if summary, err := inspect(ctx, ledger.Query{What: proto.QuerySummary, Executor: durable.ExecutorName}); err == nil {
		s.addObjects(&summary.Page, handled)
	}
}

func (s *Scrape) addMembers(hub *ledger.HubStatus) {
	counts := map[string]int{"joining": 0, "alive": 0, "suspect": 0, "left": 0, "lost": 0}
	for _, n := range hub.Nodes {
		counts[n.State]++
	}

	for state, n := range counts {
		s.add("distgear_members", "Members, including the departed ones that the hub remembers.", float64(n), "state", state)
	}
	s.add("distgear_hubs_configured", "Hubs that the cluster should have.", float64(max(hub.Peers, 1)))
}

func (s *Scrape) addLedger(l *ledger.LedgerStatus) {
	s.add("distgear_ledger_writable", "1 if the ledger accepts changes.", oneIf(l.Open && l.Trouble == ""))
	if !l.Open {
		return
	}

	s.add("distgear_ledger_epoch", "Epoch of the writer; it rises when a hub takes over.", float64(l.Epoch))
	s.add("distgear_ledger_rounds_total", "Records with entries that the deciding hub has stored.", float64(l.Rounds))
	s.add("distgear_ledger_entries_total", "Entries in those records.", float64(l.Entries))
	s.add("distgear_ledger_pending_bytes", "Entries that wait for the log.", float64(l.Pending))
	s.add("distgear_ledger_since_snapshot_bytes", "Records appended since the last snapshot.", float64(l.LogBytes))
	s.add("distgear_ledger_sessions", "Sessions of nodes with the ledger.", float64(l.Sessions))
	s.add("distgear_ledger_standbys", "Standby hubs that the writer hears.", float64(l.Standbys))
	s.add("distgear_ledger_replicas_behind", "Running servers whose copy of the log is not up to date.", float64(len(l.Behind)))

	if l.Size != 0 {
		s.add("distgear_ledger_size_bytes", "Size of the log, with its snapshot.", float64(l.Size))
	}
	if l.Sync != nil {
		s.addHistogram("distgear_ledger_sync_duration_seconds", "Time from sending a round to the log until it is stored.", *l.Sync)
		s.add("distgear_ledger_standby_lag_records", "Records that the slowest standby had not applied at its last beat.", float64(l.Lag))
	}
}

func (s *Scrape) addObjects(p *proto.Page, handled func(event string) bool) {
	for kind, n := range p.Counts {
		s.add("distgear_objects", "Objects in the ledger.", float64(n), "kind", snakeCase(kind))
	}

	for _, q := range p.Queues {
		s.add("distgear_queue_items", "Items in the queue.", float64(q.Length), "queue", q.Name)
		s.add("distgear_queue_capacity_items", "Items that the queue may hold; 0 means no bound.", float64(q.Capacity), "queue", q.Name)
		s.add("distgear_queue_waiting_takers", "Requests that wait for an item.", float64(q.Takers), "queue", q.Name)
		s.add("distgear_queue_waiting_putters", "Requests that wait for space in the queue.", float64(q.Putters), "queue", q.Name)
	}

	for _, x := range p.Spaces {
		s.add("distgear_space_entries", "Entries in the space, without those that are claimed.", float64(x.Entries), "space", x.Name)
		s.add("distgear_space_claimed_entries", "Entries that workers have claimed.", float64(x.Claimed), "space", x.Name)
		s.add("distgear_space_size_bytes", "JSON of the entries that are not claimed.", float64(x.Bytes), "space", x.Name)
		s.add("distgear_space_waiting_requests", "Requests that wait for a match.", float64(x.Waiting), "space", x.Name)
	}

	for _, x := range p.Executors {
		switch x.Name {
		case durable.ExecutorName:
			x.Unserved = slices.DeleteFunc(x.Unserved, handled)
			s.addDurableRuns(&x, p.Now)
			s.addLimits(&x, "event", p.Now)
		case proto.LimitsExecutor:
			s.addLimits(&x, "action", p.Now)
		default:
			s.addExecutor(&x, p.Now, true)
		}
	}
	if len(p.Executors) > 0 { // each has the hub's verdict
		s.add("distgear_archive_full", "1 if the hub refuses new runs and tasks, since it has no space for ended ones.", oneIf(p.Executors[0].NoRoom))
	}

	for _, o := range p.Objects {
		if o.Kind == proto.KindMap.String() && (o.OnDisk > 0 || o.DiskReads > 0) {
			s.addMap(&o)
		}
		if o.Kind == proto.KindOfState {
			s.addState(&o)
		} else if o.Program != nil {
			s.addProgram(&o)
		}
	}
}

// oldestReady returns the age of the oldest ready task, in seconds. now is in ms.
func oldestReady(x *proto.ExecutorState, now int64) float64 {
	if x.Ready == 0 || x.Oldest == 0 && len(x.Gates) > 0 { // all of them wait for limits
		return 0
	}
	return float64(max(now-x.Oldest, 0)) / 1e3
}

// longestStandstill returns the longest tasks.Standstill of an executor's backlogs, in seconds. now is in ms.
func longestStandstill(x *proto.ExecutorState, now int64) (seconds float64) {
	for i := range x.Backlogs {
		seconds = max(seconds, tasks.Standstill(x, &x.Backlogs[i], now).Seconds())
	}
	return seconds
}

func (s *Scrape) addDurableRuns(x *proto.ExecutorState, now int64) {
	for state, n := range map[string]int{"waiting": x.Delayed, "ready": x.Ready, "running": x.Leased, "parked": x.Parked} {
		s.add("distgear_durable_runs", "Durable runs that have not ended.", float64(n), "state", state)
	}
	s.add("distgear_durable_runs_stuck", "Of the waiting and ready runs, those with a stuck undo or step.", float64(x.Stuck))
	s.add("distgear_durable_runs_ended_total", "Durable runs that have ended.", float64(x.Total))
	s.add("distgear_durable_runs_oldest_ready_seconds", "Age of the oldest run that waits for a node.", oldestReady(x, now))
	s.add("distgear_durable_runs_standstill_seconds", "Longest time for which no ready run of one event was taken.", longestStandstill(x, now))
	s.add("distgear_durable_runs_unhandled_events", "Events that no node handles, although runs or schedules wait.", float64(len(x.Unserved)))
	s.add("distgear_durable_runs_archive_bytes", "Size of the ended runs in the hub's archive.", float64(x.ArchivedBytes))
	s.addMissingWorkers(x.Missing, now)
}

func (s *Scrape) addLimits(x *proto.ExecutorState, of string, now int64) {
	for _, g := range x.Gates {
		waited := 0.0
		if g.Oldest != 0 {
			waited = float64(max(now-g.Oldest, 0)) / 1e3
		}

		labels := []string{"of", of, "name", g.Kind}
		s.add("distgear_limit_running", "Runs or attempts that have passed their limits and have not ended.", float64(g.Running), labels...)
		s.add("distgear_limit_waiting", "Runs or attempts that wait for their limits.", float64(g.Waiting), labels...)
		s.add("distgear_limit_oldest_waiting_seconds", "Time for which the first of those has waited.", waited, labels...)
	}
}

func (s *Scrape) addMissingWorkers(missing []proto.MissingWorker, now int64) {
	for _, m := range missing {
		labels := []string{"action", m.Kind, "labels", m.Labels}
		s.add("distgear_missing_worker_runs", "Durable runs that wait because no node handles an action.", float64(m.Runs), labels...)
		s.add("distgear_missing_worker_seconds", "Time since the first of those runs began to wait.", float64(max(now-m.Since, 0))/1e3, labels...)
	}
}

func (s *Scrape) addExecutor(x *proto.ExecutorState, now int64, inLedger bool) {
	add := func(name, help string, value float64, labels ...string) {
		s.add(name, help, value, append([]string{"executor", x.Name, "durable", strconv.FormatBool(inLedger)}, labels...)...)
	}

	for state, n := range map[string]int{"blocked": x.Line, "delayed": x.Delayed, "ready": x.Ready, "running": x.Leased, "parked": x.Parked} {
		add("distgear_executor_tasks", "Tasks that have not ended.", float64(n), "state", state)
	}
	add("distgear_executor_tasks_ended_total", "Tasks that have ended.", float64(x.Total))
	add("distgear_executor_tasks_failed_total", "Tasks that have failed permanently, or missed their deadline.", float64(x.Failed))
	add("distgear_executor_tasks_hung", "Tasks that have not returned long after their Timeout.", float64(x.Hung))
	add("distgear_executor_oldest_ready_seconds", "Age of the oldest task that waits for a worker.", oldestReady(x, now))
	add("distgear_executor_workers", "Workers of the executor.", float64(x.Workers))
	add("distgear_executor_slots", "Tasks that its workers can run concurrently.", float64(x.Slots))
	add("distgear_executor_paused", "1 if the executor is paused.", oneIf(x.Paused != ""))
	add("distgear_executor_unserved", "1 if tasks or schedules wait for an action that no worker offers.", oneIf(len(x.Unserved) > 0))

	if inLedger {
		add("distgear_executor_standstill_seconds", "Longest time for which no ready task of one action was taken.", longestStandstill(x, now))
		add("distgear_executor_archive_bytes", "Size of the ended tasks in the hub's archive.", float64(x.ArchivedBytes))
	}
}

func (s *Scrape) addMap(o *proto.ObjectState) {
	s.add("distgear_map_entries", "Entries of the map.", float64(o.Entries), "map", o.Name)
	s.add("distgear_map_memory_bytes", "Keys and values in the hub's memory.", float64(o.InMemory), "map", o.Name)
	s.add("distgear_map_disk_bytes", "Keys and values only on the hub's disk.", float64(o.OnDisk), "map", o.Name)
	s.add("distgear_map_faults_total", "Entries that the hub has read from disk.", float64(o.DiskReads), "map", o.Name)
}

func (s *Scrape) addState(o *proto.ObjectState) {
	state := strings.TrimPrefix(o.Name, proto.ProgramPrefix)
	add := func(name, help string, value float64) { s.add(name, help, value, "state", state) }

	add("distgear_state_copies", "Copies that are connected to the state.", float64(o.Entries))
	add("distgear_state_memory_bytes", "Size of the state in the hub's memory.", float64(o.InMemory))
	add("distgear_state_disk_bytes", "Size of the state in the hub's file, without the log.", float64(o.OnDisk))
	add("distgear_state_received_bytes_total", "Traffic from the copies to the hub.", float64(o.Received))
	add("distgear_state_sent_bytes_total", "Traffic from the hub to the copies.", float64(o.Sent))
	if o.Program != nil {
		add("distgear_state_objects", "Objects in the state, with those not yet collected.", float64(o.Program.Objects))
	}
}

func (s *Scrape) addProgram(o *proto.ObjectState) {
	u, program := o.Program, strings.TrimPrefix(o.Name, proto.ProgramPrefix)
	add := func(name, help string, value float64) { s.add(name, help, value, "program", program) }

	add("distgear_program_processes", "Processes of the run.", float64(o.Entries))
	add("distgear_program_shared_objects", "Objects that are in every process.", float64(u.Objects))
	add("distgear_program_shared_bytes", "Size of the shared objects.", float64(u.Bytes))
	add("distgear_program_paged_maps", "Maps that are paged.", float64(u.PagedMaps))
	add("distgear_program_resident_entries", "Entries of paged maps in home's memory.", float64(u.Resident))
	add("distgear_program_evicted_entries", "Entries of paged maps only in the store.", float64(u.Evicted))
	add("distgear_program_disk_bytes", "Size of the store on the hub's disk.", float64(o.OnDisk))
	add("distgear_program_faults_total", "Entries and objects that have come from the store.", float64(u.Faults))
	add("distgear_program_collections_total", "Collections of shared objects.", float64(u.Collections))
	add("distgear_program_last_collection_seconds", "Duration of the last collection.", u.LastCollection.Seconds())
	add("distgear_program_last_collection_freed_objects", "Objects that the last collection freed.", float64(u.LastFreed))
}
