package hub_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
)

func lastLineOfNotes(count int) string { return fmt.Sprintf(`{"end":true,"lines":%d}`+"\n", count+4) }

// fileOfNotes returns an export without its last line. Each note has 1000 bytes.
func fileOfNotes(count int) string {
	var file strings.Builder
	file.WriteString(`{"distgear":"state","version":1,"copies":4,"clock":"1","roots":[{"path":"main.notes","id":1,"type":"map[int]string","variable":true}],` +
		`"catalogue":[{"type":"int","kind":"int","size":8},{"type":"string","kind":"string"},{"type":"map[int]string","kind":"map","key":"int","elem":"string"}]}
{"id":1,"type":"map[int]string","value":{"$ref":2}}
{"id":2,"type":"make(map[int]string)"}
`)
	for i := range count {
		fmt.Fprintf(&file, `{"in":2,"key":%d,"value":"%01000d"}`+"\n", i, i)
	}
	return file.String()
}

// A transfer takes the steps of a gateway.
type transfer struct {
	t    *testing.T
	node *distgear.Node
	status.TransferStep
}

func beginTransfer(t *testing.T, n *distgear.Node, verb, name string) (*transfer, *status.StateError) {
	x := &transfer{t, n, status.TransferStep{ID: rand.Text(), Name: name}}
	answer, _ := x.take(verb, "")
	return x, answer.Error
}

func (x *transfer) take(verb, data string) (answer status.TransferAnswer, taken []byte) {
	x.t.Helper()
	x.Verb = verb
	testkit.Eventually(x.t, "the hub's answer", func() bool {
		reply, err := nodeapi.Of(x.node).Ask(x.t.Context(), ledger.KindTransfer, status.EncodeTransfer(x.TransferStep, []byte(data)))
		if err == nil {
			answer, taken, err = status.DecodeTransfer[status.TransferAnswer](reply)
		}
		return err == nil
	})
	return answer, taken
}

// bring sends each chunk at least twice, as a gateway may that has missed an answer.
func (x *transfer) bring(data string, isLast bool) (answer status.TransferAnswer) {
	for {
		chunk := data[:min(len(data), status.TransferChunk)]
		x.IsLast = isLast && len(chunk) == len(data)
		x.take(status.MoveData, chunk)
		if answer, _ = x.take(status.MoveData, chunk); answer.Offset > x.Offset {
			x.Offset, data = answer.Offset, data[len(chunk):]
		}
		if answer.Error != nil || answer.Imported != nil || data == "" && !isLast {
			return answer
		}
	}
}

// fetchRest asks for each chunk twice.
func (x *transfer) fetchRest() (file string, err *status.StateError) {
	for {
		x.take(status.MoveData, "")
		answer, data := x.take(status.MoveData, "")
		if x.Offset, file = answer.Offset, file+string(data); answer.IsLast || answer.Error != nil {
			x.take(status.EndTransfer, "")
			return file, answer.Error
		}
	}
}

func importNotes(t *testing.T, n *distgear.Node, name string, count int) *status.ImportedState {
	t.Helper()
	x, _ := beginTransfer(t, n, status.BeginImport, name)
	answer := x.bring(fileOfNotes(count)+lastLineOfNotes(count), true)
	if x.take(status.EndTransfer, ""); answer.Error != nil {
		t.Fatal(answer.Error)
	}
	return answer.Imported
}

func expectNotes(t *testing.T, n *distgear.Node, name string, count int) {
	t.Helper()
	x, _ := beginTransfer(t, n, status.BeginExport, name)
	if file, err := x.fetchRest(); err != nil || strings.Count(file, `"key":`) != count+1 || !strings.Contains(file, fmt.Sprintf(`"%01000d"`, count-1)) {
		t.Fatalf("the export has %d bytes: %v", len(file), err)
	}
}

// beginEndlessImport returns when the hub has a part of the state.
func beginEndlessImport(t *testing.T, n *distgear.Node, name string) *transfer {
	x, _ := beginTransfer(t, n, status.BeginImport, name)
	x.bring(fileOfNotes(3000), false)
	testkit.Eventually(t, "a state that is being imported", func() bool {
		states := askAboutState(t, n, status.ListStates, name).List.States
		return len(states) == 1 && states[0].Importing && states[0].Objects > 0
	})
	return x
}

func awaitNoState(t *testing.T, n *distgear.Node, name string) {
	t.Helper()
	testkit.Eventually(t, "the end of the state and of its object", func() bool {
		left, err := nodeapi.Of(n).Inspect(t.Context(), ledger.Query{What: proto.QueryObjects, Prefix: proto.ProgramPrefix + name})
		return err == nil && len(left.Page.Objects) == 0
	})
}

func TestTransfers_AnImportCountsOnlyWhenItIsComplete(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{t.TempDir(), ""} {
		h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir, ProgramMemory: 1 << 20})
		run := relay.Config{Hub: h.URL(), Name: "notes", Build: "any"}
		n := joinAsOperator(t, run)

		x := beginEndlessImport(t, n, run.Name)
		if listed := askAboutState(t, n, status.ListCopies, run.Name).Copies; len(listed.Copies) > 0 {
			t.Errorf("the import is listed as a copy: %+v", listed)
		}
		expectRefusalOf(t, run, relay.Copy, "an import is making this state")
		for verb, want := range map[string]string{status.BeginImport: "another import", status.BeginExport: "no data yet"} {
			other, err := beginTransfer(t, n, verb, run.Name)
			if other.take(status.EndTransfer, ""); err == nil || !strings.Contains(err.Text, want) {
				t.Errorf("an %s meanwhile: %v", verb, err)
			}
		}
		x.take(status.EndTransfer, "")
		awaitNoState(t, n, run.Name)

		x = beginEndlessImport(t, n, run.Name)
		if err := x.bring("", true).Error; err == nil || err.Cause != status.WrongFile {
			t.Errorf("a cut file: %v", err)
		}
		awaitNoState(t, n, run.Name)

		if imported := importNotes(t, n, run.Name, 3000); imported.Durable != (dir != "") {
			t.Errorf("with the directory %q: %+v", dir, imported)
		}
		expectNotes(t, n, run.Name, 3000)

		// An export does not outlast its state, even if another has taken the name.
		x, _ = beginTransfer(t, n, status.BeginExport, run.Name)
		testkit.Eventually(t, "the drop", func() bool { return askAboutState(t, n, status.DropState, run.Name).Error == nil })
		importNotes(t, n, run.Name, 1)
		if _, err := x.fetchRest(); err == nil || !strings.Contains(err.Text, "was dropped") {
			t.Errorf("the export of a dropped state: %v", err)
		}
	}
}

func TestTransfers_WhenAHubFails(t *testing.T) {
	testkit.Long(t, "it waits for a lease and an election")
	t.Parallel()
	tests := map[string]func(*testing.T){"restart": transfersEndWithTheirHub, "full disk": anImportGivesUpWithoutRoom, "take-over": anImportIsAtAllThreeHubs}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func transfersEndWithTheirHub(t *testing.T) {
	h := newProgramHub(t, true)
	h.Close()
	h.cfg.TTL = testkit.ShortTTL // the remains of an import last for its lease
	h.start(t)
	n := joinAsOperator(t, h.run)
	importNotes(t, n, "whole", 1000)
	export, _ := beginTransfer(t, n, status.BeginExport, "whole")
	half := beginEndlessImport(t, n, "half")

	h.Close()
	h.cfg.TTL = testkit.TTL
	h.start(t)
	if _, err := export.fetchRest(); err == nil || err.Cause != status.Gone {
		t.Errorf("the export: %v", err)
	}
	if err := half.bring(lastLineOfNotes(3000), true).Error; err == nil || err.Cause != status.Gone {
		t.Errorf("the import: %v", err)
	}
	expectNotes(t, n, "whole", 1000)
	awaitNoState(t, n, "half")
}

func anImportGivesUpWithoutRoom(t *testing.T) {
	h := newProgramHub(t, true)
	n := joinAsOperator(t, h.run)
	h.SetDiskNearlyFull(true)

	x, _ := beginTransfer(t, n, status.BeginImport, "large")
	if err := x.bring(fileOfNotes(16_000)+lastLineOfNotes(16_000), true).Error; err == nil || !strings.Contains(err.Text, "no space") {
		t.Errorf("got %v", err)
	}
	awaitNoState(t, n, "large")
}

func anImportIsAtAllThreeHubs(t *testing.T) {
	hubs := threeHubs(t)
	n := joinAsOperator(t, relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL()})
	testkit.Eventually(t, "the feature level", func() bool {
		x, err := beginTransfer(t, n, status.BeginImport, "notes")
		x.take(status.EndTransfer, "")
		return err == nil
	})
	importNotes(t, n, "notes", 1000)

	answer, err := nodeapi.Of(n).Inspect(within(t), ledger.Query{What: ledger.Status})
	succeed(t, err)
	hubs[answer.Hub.Name[1]-'0'].Close()
	testkit.Eventually(t, "the state at the next hub", func() bool {
		x, err := beginTransfer(t, n, status.BeginExport, "notes")
		x.take(status.EndTransfer, "")
		return err == nil
	})
	expectNotes(t, n, "notes", 1000)
}
