package gateway

// This file leaves users' values out of the answers to clients that may only observe. A view lists what such a client
// gets, and not what it is spared, so that a field or a parameter that is added later is withheld until it is listed.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/fault"
)

// withheldHeader marks an answer that has passed a view.
const withheldHeader = "Distgear-Withheld"

// A view is a route without values. Its lists are words with spaces between them.
type view struct {
	parameters string // of the query. A filter by a value would let a client guess the value.
	members    string // of JSON objects, at any depth; empty if the route itself leaves the values out

	// trim, if set, edits each object whose members are listed.
	trim func(object map[string]any)
}

func viewOfRuns() *view {
	return &view{
		parameters: "event state since until search after limit", // selectRuns does not search the errors
		members: "runs more partial next detail id event node state version started ended durable round waits needs limit untaken until " +
			"plans name rollback steps kind target after attempt undo_attempt retry late attempts number undo sent outcome " +
			"run entries at what plan step epoch began how by",
	}
}

func viewOfTasks() *view {
	return &view{
		parameters: "state action prefix after limit",
		members: "tasks next detail id executor class queue number action state labels batch priority idempotent attempts retries submitted since " +
			"deadline node done total history session began ended outcome lost",
	}
}

func viewOfSchedules() *view {
	return &view{members: "executor name when event action missed overlap blocked_by pending skipped paused next last undeclared"}
}

// viewOfObjects leaves out the numbers in counters.
func viewOfObjects() *view {
	return &view{
		parameters: "prefix skip limit",
		members: "objects more detail name kind size open nodes entries waiting in_memory on_disk disk_reads disk_reads_per_second " +
			"program bytes paged_maps resident evicted faults faults_per_second collections last_collection last_freed",
	}
}

func viewOfBoards() *view {
	return &view{
		parameters: "prefix limit",
		members:    "boards more detail name status state steps overtaken elapsed hypotheses seq offers running failed pending controller workers",
	}
}

// viewOfPrograms leaves out why a run has ended, which may be the text of a panic.
func viewOfPrograms() *view {
	aboutProcesses := []string{status.Began, status.Joined, status.Left, status.Lost}
	return &view{
		parameters: "prefix limit",
		members: "programs workers more detail name id state build durable reports began ended exit_code awaited_members " +
			"processes number host home joined gone cpu cpu_ms memory sent received samples at sent_per_second received_per_second " +
			"pools unit done per_second left final statements place why ran process goroutines work_ms locks kind moves waited_ms events text patterns run since",
		trim: func(event map[string]any) {
			if kind, _ := event["kind"].(string); event["text"] != nil && !slices.Contains(aboutProcesses, kind) {
				event["text"] = kind + ": " + fault.Withheld
			}
		},
	}
}

// viewOfStates is empty but for the parameters, because the hub makes the shape of a state.
func viewOfStates() *view { return &view{parameters: "path depth limit after names"} }

// viewOfDoctor is empty, because shared.Doctor words its findings without users' errors: see fault.Withholding.
func viewOfDoctor() *view { return &view{} }

func hasWord(list, word string) bool { return slices.Contains(strings.Fields(list), word) }

// checkQuery refuses a parameter that the view does not list, unless it is empty.
func (v *view) checkQuery(r *http.Request) *problem {
	for name, values := range r.URL.Query() {
		if !hasWord(v.parameters, name) && strings.Join(values, "") != "" {
			return refusal(http.StatusForbidden, "no-right", fmt.Sprintf("the parameter %.50q needs the right look, since it may select by values", name))
		}
	}
	return nil
}

// encode returns the JSON of an answer as the view has it. The nil view has all of it.
func (v *view) encode(answer any) []byte {
	body, err := json.Marshal(answer)
	if err != nil {
		panic(fmt.Errorf("encode %T: %w", answer, err)) // the backend returned invalid JSON
	}
	if v == nil || v.members == "" {
		return body
	}

	var tree any
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	_ = decoder.Decode(&tree) // it was encoded just now

	v.withhold(tree, strings.Fields(v.members))
	body, _ = json.Marshal(tree)
	return body
}

func (v *view) withhold(tree any, listed []string) {
	switch node := tree.(type) {
	case []any:
		for _, element := range node {
			v.withhold(element, listed)
		}

	case map[string]any:
		for name, member := range node {
			// A placeholder shows that there is something. It fits only where clients expect a text, or any JSON.
			switch _, isText := member.(string); {
			case slices.Contains(listed, name):
				v.withhold(member, listed)
			case isText || name == "input" || name == "result" || name == "status" || name == "progress":
				node[name] = fault.Withheld
			default:
				delete(node, name)
			}
		}
		if v.trim != nil {
			v.trim(node)
		}
	}
}
