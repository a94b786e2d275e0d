package runs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/record"
)

// listingWith returns a listing that began at second 100, and has read all of the ledger.
func listingWith(tasks ...proto.TaskState) *listing {
	return &listing{
		began: time.Unix(100, 0), queries: []*ledgerCursor{{tasks: tasks, done: true}},
		inLedger: map[uint64]struct{}{}, onNodes: map[record.RunID]*nodeRun{}, taken: map[record.RunID]bool{},
	}
}

func leasedToOwner(id string, second int64) proto.TaskState {
	return proto.TaskState{ID: id, Number: uint64(second), Submitted: 1000 * second, State: "leased", Node: "owner"}
}

func durableOn(node cluster.NodeName, id record.RunID, second int64, state record.RunState) *nodeRun {
	return &nodeRun{Run: record.Run{ID: id, Node: node, Started: time.Unix(second, 0), State: state}, durable: true}
}

// wantReady checks the IDs and the starts of the runs that a listing has ready.
func wantReady(t *testing.T, l *listing, want string) {
	t.Helper()
	var got []string
	ready, _ := l.takeReady()
	for _, r := range ready {
		got = append(got, fmt.Sprint(r.ID, "@", r.Started.Unix()))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("the ready runs are %q, want %q", got, want)
	}
}

func TestListing_ARunThatStartsLateHasTheTimeOfItsPlace(t *testing.T) {
	l := listingWith(leasedToOwner("prompt", 20), leasedToOwner("late", 10))
	l.addFromNode(durableOn("owner", "late", 90, record.Running))
	l.addFromNode(durableOn("owner", "prompt", 21, record.Running))
	wantReady(t, l, "prompt@21 late@10")
}

func TestListing_ANodeWhoseClockIsBehindRepeatsNoRun(t *testing.T) {
	l := listingWith(leasedToOwner("a", 20))
	l.nodes = []nodeCursor{{after: listCursor{Started: time.Unix(19, 0).UnixNano(), ID: "b"}}}
	wantReady(t, l, "a@20")

	l.nodes = nil
	l.addFromNode(durableOn("owner", "a", 18, record.Running))
	wantReady(t, l, "")
}

func TestListing_ARunThatIsRaisedMeanwhileDoesNotComeLast(t *testing.T) {
	l := listingWith(leasedToOwner("a", 20))
	l.addFromNode(durableOn("owner", "new", 101, record.Running))
	l.addFromNode(durableOn("owner", "forgotten", 10, record.OK))
	wantReady(t, l, "a@20 forgotten@10")
}

func TestListing_AnEarlierOwnerDoesNotSpeakForTheRun(t *testing.T) {
	task := leasedToOwner("retried", 10)
	l := listingWith(task)
	l.addFromNode(durableOn("earlier", "retried", 10, record.Failed))
	if l.isReadFromOwner(&task) {
		t.Error("the record of the earlier owner counts")
	}

	l.addFromNode(durableOn("owner", "retried", 90, record.RollingBack))
	if !l.isReadFromOwner(&task) {
		t.Error("the record of the owner does not count")
	}
}
