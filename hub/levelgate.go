package hub

import (
	"fmt"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// admitByLevel returns what to submit for a session's entry, or nil if the entry must wait: the
// session sends it again. It is called with mu held.
//
// The state cannot refuse a feature itself, because older replicas would not do the same. So the
// writer replaces the operation before the log has it.
func (srv *ledgerServer) admitByLevel(e *proto.Entry, entry []byte) []byte {
	v := &srv.verdict
	if !srv.raiseLevel(v.agreed) { // the hubs may have agreed while this one stood by
		return nil
	}

	switch level := srv.level(); {
	case level >= srv.levels.own && len(v.first) == 0, e.Type == proto.EntryOpen:
		return entry
	case v.listening && hasOp(*e, func(*proto.Op) bool { return true }):
		return nil
	case !hasOp(*e, isAboveFirstLevel):
		return entry
	case len(v.first) > 0:
		return srv.lowerToFirstLevel(*e)
	case level >= proto.LevelTransactions:
		return entry
	case v.undecided:
		return nil
	}

	// No hub that was heard is too old, but one is away. Two of three hubs must be enough to work, so
	// the level rises without it. If it is too old, it refuses the log when it returns.
	if !srv.raiseLevel(proto.LevelTransactions) {
		return nil
	}
	return entry
}

func hasOp(e proto.Entry, wanted func(*proto.Op) bool) bool {
	for op := new(proto.Op); e.Next(op); {
		if wanted(op) {
			return true
		}
	}
	return false
}

func isAboveFirstLevel(op *proto.Op) bool {
	if op.Verb == proto.VerbTaskSubmit {
		_, traced := taskqueue.WithoutTraces(op.Val)
		return traced
	}
	return op.Kind().Level() > proto.LevelFirst
}

// lowerToFirstLevel returns an entry that hubs of all levels apply alike, and tells the session which
// of its operations are refused. Tasks lose their traces instead: a request must not fail because a
// client has sent a trace header with it.
func (srv *ledgerServer) lowerToFirstLevel(e proto.Entry) []byte {
	upgrade := fmt.Sprintf("upgrade hub %s first", strings.Join(srv.verdict.first, " and hub "))
	entry := proto.AppendEntry(nil, &e)

	for op := new(proto.Op); e.Next(op); entry = proto.AppendOp(entry, op) {
		switch {
		case !isAboveFirstLevel(op):
		case op.Verb == proto.VerbTaskSubmit:
			op.Val, _ = taskqueue.WithoutTraces(op.Val)
			srv.warnOfTraces.Do(func() { srv.log.Warn("durable tasks and runs are stored without their traces: " + upgrade) })
		default:
			if op.Req != 0 {
				reason := fmt.Sprintf("%s need feature level %d, and an older hub would lose them: %s", proto.Features(op.Kind()), op.Kind().Level(), upgrade)
				srv.sendFrame(e.Session, proto.AppendRefusal(nil, op.Req, reason))
			}
			*op = proto.Op{Verb: op.Verb, Req: op.Req} // without a handle it is Invalid
		}
	}
	return entry
}

// checkLevel returns why the ledger cannot keep a durable run or a state, or "" if it can. It reports
// false while that is about to be decided.
//
// A relay asks before it attaches its process. admitByLevel could not refuse such a run: what older
// replicas do not understand is within the streams of its processes.
func (srv *ledgerServer) checkLevel(needed proto.Level, what string) (refusal string, decided bool) {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	if proto.Level(srv.appliedLevel.Load()) >= needed {
		return "", true
	}
	if srv.verdict.listening || srv.verdict.agreed >= needed {
		return "", false
	}

	var lower []string
	for _, hub := range srv.levels.list() {
		if hub.Level < needed {
			lower = append(lower, hub.Name)
		}
	}
	remedy := "start the hub that is down, so that the level can rise"
	if len(lower) > 0 {
		remedy = fmt.Sprintf("upgrade hub %s, and start no hub with --max-level", strings.Join(lower, " and hub "))
	}
	return fmt.Sprintf("%s needs feature level %d, which the cluster has not reached: %s", what, needed, remedy), true
}
