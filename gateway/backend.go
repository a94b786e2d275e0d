package gateway

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// backend is the part of a node that a gateway uses. It is an interface so that tests can
// inject failures that a real node does not produce on demand.
type backend interface {
	// Runs.
	raise(ctx context.Context, event string, in json.RawMessage, o raiseOptions) (pendingRun, error)
	runs(ctx context.Context, q record.Query, after string, visit func(rec record.Run, next func() string) bool) error
	repair(ctx context.Context, r record.Repair, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error)
	countRuns(ctx context.Context) (nodeapi.RunCounts, error)
	find(ctx context.Context, id record.RunID) (record.Run, error)
	watch(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error]
	cancel(ctx context.Context, id record.RunID) error
	resolve(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error

	// Durable runs.
	signal(ctx context.Context, id record.RunID, name string, value json.RawMessage, strict strictness) error // value may be empty
	approve(ctx context.Context, id record.RunID, name string, a record.Approval) error
	fork(ctx context.Context, id record.RunID, from string, in json.RawMessage, as string) (record.RunID, error)
	recordJournal(ctx context.Context, id record.RunID) (*durable.Recording, error)
	adopt(ctx context.Context, id record.RunID) error
	terminate(ctx context.Context, id record.RunID, reason string) error
	watchLifecycle(ctx context.Context) iter.Seq2[lifecycle.Event, error] // yields an empty event first

	// The cluster.
	members(ctx context.Context) iter.Seq2[cluster.Member, error]
	watchMembers(ctx context.Context) iter.Seq2[cluster.Member, error]
	inspect(ctx context.Context, what string, q listQuery) (any, error) // queries the hub
	values(ctx context.Context, object, search, after string, limit int) (shared.ValuePage, error)
	watchMessages(ctx context.Context, topic string) iter.Seq2[shared.ValueInfo, error] // yields an empty value first

	// Tuple spaces and transactions.
	openSpace(ctx context.Context, name string, create bool) (*jsonSpace, error)
	commit(ctx context.Context, transaction []byte) (json.RawMessage, error)

	// Executors and schedules.
	tasks(ctx context.Context, of string, f executor.TaskFilter) iter.Seq2[executor.TaskInfo, error]
	task(ctx context.Context, of string, id executor.TaskID) (executor.TaskInfo, error)
	operate(ctx context.Context, verb, of string, id executor.TaskID, reason string) error
	submit(ctx context.Context, to string, t executor.Named, durably bool, strict strictness) (pendingTask, error)
	findSchedule(ctx context.Context, name schedules.Name) (schedules.Info, error)
	changeSchedule(ctx context.Context, verb schedules.Verb, name schedules.Name) (id string, err error)

	signalBackend
	boardBackend
	programBackend
	stateBackend
	transferBackend
	keyBackend
	quarantineBackend
	pauseBackend
	repairBackend

	// The audit.
	keepAudit(ctx context.Context, r *auditRecord) error // numbers a new record
	readAudit(ctx context.Context, of auditRing, before int64, limit int) ([]auditRecord, error)

	// The node itself.
	metrics() http.Handler
	name() cluster.NodeName
	ready(ctx context.Context) error
	done() <-chan struct{} // closed when the node is out of its cluster
	err() error            // the reason, once done is closed
}

// raiseOptions holds the options of a request that raises an event or submits a task.
type raiseOptions struct {
	id           string
	delay        time.Duration
	labels       map[string]string  // only of an event
	key          string             // only of an event
	debounce     *distgear.Debounce // only of an event; nil: none
	inputMissing bool               // the request should have had an input, but its body is empty
	strictness   strictness
}

// strictness selects which unknown fields of an input are refused. The default refuses only
// likely typos, because programs also send fields that are meant for other readers.
type strictness int

const (
	refuseMisspelt strictness = iota // fields that look misspelt or renamed
	refuseUnknown                    // strict=true: all unknown fields
	refuseNone                       // strict=false
)

// pendingResult is the future result of a run or task.
type pendingResult interface {
	Done() <-chan struct{}
	Wait(ctx context.Context) (json.RawMessage, error) // returns at once after Done
}

// pendingRun is a raised event; a distgear.Future.
type pendingRun interface {
	ID() record.RunID
	pendingResult
}

// pendingTask is a submitted task; an executor.Future.
type pendingTask interface {
	ID() executor.TaskID
	pendingResult
}
