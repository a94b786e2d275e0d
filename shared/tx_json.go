package shared

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/objects"
)

// The limits of CommitJSON. The second bounds the answer, since each value may have 700 KiB.
const (
	maxJSONSteps  = 1000
	maxJSONValues = 100 // reads and takes
)

// CommitJSON is Commit for a transaction that is written as JSON, by a caller that does not know the Go
// types of the objects. The gateway serves it as POST /v1/transactions, and docs/reference/scripting.md lists the
// steps.
//
//	{"if":   [{"map": "accounts", "key": "ann", "revision": 7}],
//	 "read": [{"counter": "orders"}],
//	 "then": [{"do": "store", "map": "accounts", "key": "ann", "value": 70}]}
//
// If all conditions hold, it makes all changes, and returns a result for each read and each change.
// Conditions and reads are about the state just before the changes.
//
//	{"read": [{"value": 3}], "then": [{"revision": 8}]}
//
// A failure that one step has caused is a *StepError. It wraps ErrConflict if a condition does not hold, an
// item or entry is missing, or a queue is full. Other errors are those of Atomically.
//
// The node opens none of the objects, so the program may use their names with any types. A process that is
// alone returns ErrNoObject for a map or queue that its program has not made. Objects whose names begin
// with "distgear:" or "distgear." cannot be changed.
func CommitJSON(ctx context.Context, n *distgear.Node, transaction []byte) (json.RawMessage, error) {
	var doc struct {
		If   []jsonStep `json:"if"`
		Read []jsonStep `json:"read"`
		Then []jsonStep `json:"then"`
	}
	if err := userjson.Decode(transaction, &doc); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	var steps []*objects.NamedStep
	var faults []error
	places := map[*objects.NamedStep]string{}
	for i, list := range [...][]jsonStep{doc.If, doc.Read, doc.Then} {
		for j := range list {
			st, listName := &list[j], [...]string{"if", "read", "then"}[i]
			place := fmt.Sprintf("%s[%d]", listName, j)
			if err := st.compile(listName); err != nil {
				faults = append(faults, &StepError{place, fmt.Errorf("%w: %w", ErrInvalid, err)})
			}
			steps, places[&st.named] = append(steps, &st.named), place
		}
	}
	if err := cmp.Or(checkStepCounts(steps), errors.Join(faults...), checkTakes(doc.If, doc.Then)); err != nil {
		return nil, err
	}

	if err := transactions(n).CommitNamed(ctx, steps); err != nil {
		if failed, ok := errors.AsType[*objects.NamedError](err); ok {
			return nil, &StepError{places[failed.Step], failed.Err}
		}
		return nil, err
	}
	return json.Marshal(map[string][]jsonResult{"read": convert(doc.Read, (*jsonStep).result), "then": convert(doc.Then, (*jsonStep).result)})
}

// checkTakes refuses the take of an item that the caller has not received yet, because the item would be lost with
// the response. A caller shows that it has the first item by a condition on its digest.
func checkTakes(conditions, changes []jsonStep) error {
	received := map[string]bool{}
	for i := range conditions {
		if st := &conditions[i].named; st.Verb == proto.IfQueueItem {
			received[st.Name] = true
		}
	}

	for i := range changes {
		st := &changes[i]
		if st.named.Verb != proto.VerbQueueTake {
			continue
		}
		if !received[st.named.Name] && !orZero(st.Unread) {
			return &StepError{fmt.Sprintf("then[%d]", i), fmt.Errorf(`%w: the item would be lost with the response: read it first, and add "if": [{"queue": %q, "digest": …}] `+
				`with the digest of that read; or accept the loss with "unread": true`, ErrInvalid, st.named.Name)}
		}
		delete(received, st.named.Name)
	}
	return nil
}

func checkStepCounts(steps []*objects.NamedStep) error {
	values := 0
	for _, st := range steps {
		switch st.Verb {
		case proto.VerbMapLoad, proto.VerbQueuePeek, proto.VerbQueueTake, proto.VerbSpaceFind:
			values++
		default:
		}
	}

	switch {
	case len(steps) == 0:
		return fmt.Errorf(`%w: the transaction has no steps: want {"if": […], "read": […], "then": […]}`, ErrInvalid)
	case len(steps) > maxJSONSteps || values > maxJSONValues:
		return fmt.Errorf("%w: a transaction has at most %d steps, of which %d read or take from maps, queues and spaces; split it", ErrInvalid, maxJSONSteps, maxJSONValues)
	}
	return nil
}

// A StepError is an error of CommitJSON that one step has caused. Nothing was changed.
type StepError struct {
	Step string // its list and its position from 0, such as "if[2]"
	Err  error
}

// Error implements error.
func (e *StepError) Error() string { return e.Step + ": " + e.Err.Error() }

// Unwrap returns Err.
func (e *StepError) Unwrap() error { return e.Err }

type jsonResult map[string]any

// result returns the result of a read or a change that was applied.
func (st *jsonStep) result() jsonResult {
	r := &st.named.Result
	switch st.named.Verb {
	case proto.VerbMapLoad:
		if !r.Found {
			return jsonResult{"revision": 0}
		}
		return jsonResult{"revision": r.Num, "value": st.show(r.Payload)}
	case proto.VerbMapStore, proto.VerbSpaceReplace:
		return jsonResult{"revision": r.Num}
	case proto.VerbMapDelete:
		return jsonResult{"existed": r.Found}
	case proto.VerbCounterLoad, proto.VerbCounterAdd:
		return jsonResult{"value": int64(r.Num)}
	case proto.VerbCounterStore:
		return jsonResult{"value": int64(st.named.Num)}
	case proto.VerbQueuePeek:
		if !r.Found {
			return jsonResult{"length": 0}
		}
		return jsonResult{"length": r.Num, "value": st.show(r.Payload), "digest": hex.EncodeToString(r.Digest())}
	case proto.VerbQueueTake:
		return jsonResult{"value": st.show(r.Payload)}
	case proto.VerbSpaceWrite:
		return jsonResult{"id": r.Num, "revision": r.Num}
	case proto.VerbSpaceFind:
		return entriesResult(r)
	default:
		return jsonResult{}
	}
}

func entriesResult(r *objects.NamedResult) jsonResult {
	entries := make([]jsonResult, len(r.Records))
	for i, e := range r.Records {
		entries[i] = jsonResult{"id": e.ID, "revision": e.Revision, "value": json.RawMessage(e.Data)}
	}

	if r.More {
		return jsonResult{"entries": entries, "truncated": true}
	}
	return jsonResult{"entries": entries}
}

// show returns a payload as JSON. The changes are made by now, so a payload that is none becomes base64 instead
// of an error.
func (st *jsonStep) show(payload []byte) any {
	if st.Base64 != nil && *st.Base64 && len(payload) > 0 && payload[0] == codec.TagRaw {
		return payload[1:]
	}
	if text, err := codec.ToJSON(payload); err == nil {
		return text
	}
	return payload
}
