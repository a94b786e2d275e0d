package hub_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
)

func askAboutState(t *testing.T, n *distgear.Node, verb, name string) (answer status.StateAnswer) {
	t.Helper()
	succeed(t, nodeapi.Of(n).AskHub(within(t), ledger.KindState, status.StateRequest{Verb: verb, Name: name}, &answer))
	return answer
}

func TestStates_OnlyOneWithoutCopiesIsDropped(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	h.Close()
	h.cfg.ProgramMemory = 1 << 20
	h.start(t)
	operator, name := joinAsOperator(t, h.run), h.run.Name
	describe := func() status.State { return askAboutState(t, operator, status.ListStates, name).List.States[0] }

	c := joinText(t, h.run)
	c.commit(setText(strings.Repeat("old", 1<<20)).Commit())
	if s := describe(); s.Copies != 1 || !s.Durable || s.OnDisk < 1<<20 {
		t.Errorf("the state is listed as %+v", s)
	}
	if a := askAboutState(t, operator, status.DropState, name); a.Error == nil || a.Error.Cause != status.Conflict {
		t.Fatalf("a drop while a copy runs: %+v", a)
	}
	object := nodeapi.Of(operator).Ledger.Object(proto.KindProgram, proto.ProgramPrefix+name, 0, nil)
	if a, err := object.Do(within(t), proto.Op{Verb: proto.VerbDestroy}, false); err != nil || a.Code != machine.Invalid {
		t.Fatalf("destroying its object: %+v, %v", a, err)
	}

	// The operator keeps the object open, as a copy does that is about to attach.
	c.Close()
	testkit.Eventually(t, "the copy's end", func() bool { return describe().Copies == 0 })
	if a := askAboutState(t, operator, status.DropState, name); a.Error != nil {
		t.Fatal(a.Error)
	}
	left, err := nodeapi.Of(operator).Inspect(within(t), ledger.Query{What: proto.QueryObjects, Prefix: proto.ProgramPrefix})
	if succeed(t, err); left.Page.Objects[0].OnDisk+left.Page.Objects[0].InMemory != 0 {
		t.Errorf("the drop has left %+v", left.Page.Objects)
	}

	succeed(t, operator.Leave(within(t)))
	h.Close()
	h.start(t)
	if !joinText(t, h.run).FoundNoState() {
		t.Error("the state is back after a restart")
	}

	h.run.Name = "with a home"
	attachProcess(t, h.run)
	if a := askAboutState(t, joinAsOperator(t, h.run), status.DropState, h.run.Name); a.Error == nil || a.Error.Cause != status.NotFound {
		t.Errorf("a drop of a program run: %+v", a)
	}
}
