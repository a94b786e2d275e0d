package hub

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// policy is the broker.Policy of a hub with a rights file. It lists all that a confined node may
// read and send (docs/adr/confined-nodes.md), so a new subject or request to the hub needs a case
// here.
type policy struct {
	rights  *rights.File
	cluster string
	prefix  string
}

var errNotItsOwn = errors.New("it is malformed, or speaks for another node")

// Admit implements broker.Policy. A client with a token and a certificate needs the right by one of
// them.
func (p *policy) Admit(proof broker.Proof) (identity string, err error) {
	table := p.rights.Table()
	byCertificate, _ := table.ByCertificate(proof.Certificate)
	byToken, _ := table.ByToken(proof.Token)

	identity, err = rights.CertificateName(proof.Certificate), errors.New("the rights file has neither its token nor its certificate")
	for _, id := range []rights.Identity{byToken, byCertificate} {
		if id.Name != "" && err != nil {
			identity, err = id.Name, checkClaim(id, proof.Claim)
		}
	}
	return identity, err
}

func checkClaim(id rights.Identity, claim string) error {
	switch {
	case id.May(rights.Hub):
		return nil
	case claim == backupfeed.Claim && !id.May(rights.Backup):
		return errors.New("it lacks the right backup")
	case claim == backupfeed.Claim:
		return nil
	case !id.May(rights.Join):
		return errors.New("it lacks the right join")
	case isUploader(claim) && !id.May(rights.Upload):
		return errors.New("it lacks the right upload")
	case claim == "":
		return errors.New("it lacks the right hub, which hubs need")
	case claim == transport.HubName:
		return errors.New("only a hub may have this name")
	case !isProgram(claim) && !isPoolClient(claim) && !id.MayBe(claim):
		return fmt.Errorf("it may join only as %s", cmp.Or(strings.Join(id.Nodes, ", "), id.Name))
	}
	return nil
}

// isProgram reports whether a claim is that of a woven program's process. No node has such a name.
func isProgram(claim string) bool { return strings.HasPrefix(claim, proto.ProgramPrefix) }

// Readable implements broker.Policy.
func (p *policy) Readable(s *broker.Sender) []string {
	if s.Name == backupfeed.Claim {
		return []string{backupfeed.AnswerSubject(p.prefix, s.Life)}
	}
	if isPoolClient(s.Name) {
		return []string{ledger.ProgramAnswerSubject(p.prefix, s.Life)}
	}

	var subjects []string
	memory := p.prefix + ".memory.*"
	for id := s.FirstSession; s.HasSession(id); id++ {
		subjects = append(subjects, ledger.FrameSubject(p.prefix, machine.Session(id)))
		if isProgram(s.Name) {
			subjects = append(subjects, ledger.FrameSubject(memory, machine.Session(id)), ledger.ProgramAnswerSubject(p.prefix, id), ledger.ProgramAnswerSubject(memory, id))
		}
	}

	if isProgram(s.Name) {
		return append(subjects, ledger.ProgramAnswerSubject(p.prefix, s.Life))
	}
	own := transport.Subject(p.prefix, transport.ID(s.Life))
	return append(subjects, own, own+".>", membership.UpdateSubject(p.prefix))
}

// MayUsePairs implements broker.Policy.
func (*policy) MayUsePairs(s *broker.Sender) bool {
	return !isProgram(s.Name) && !isPoolClient(s.Name) && s.Name != backupfeed.Claim
}

// OwnsReply implements broker.Policy.
func (p *policy) OwnsReply(s *broker.Sender, reply string) bool {
	return strings.HasPrefix(reply, transport.Subject(p.prefix, transport.ID(s.Life))+".")
}

// ObjectLog implements broker.Policy.
func (p *policy) ObjectLog(s *broker.Sender, name string) (string, error) {
	if s.Name == backupfeed.Claim { // it could change and delete values
		return "", errors.New("a backup reads large values only through the hub")
	}
	if _, _, ok := wire.ParseTaskObject(name); !ok {
		return "", fmt.Errorf("%q is not the value of a task or a run", name)
	}
	return ledger.LogName(p.cluster), nil
}

// CheckMessage implements broker.Policy.
func (p *policy) CheckMessage(s *broker.Sender, subject string, data []byte) error {
	rest, ok := strings.CutPrefix(subject, p.prefix)
	switch {
	case s.Name == backupfeed.Claim:
		ok = subject == backupfeed.Subject(p.prefix) && backupfeed.IsFrom(data, s.Life)
	case isPoolClient(s.Name):
		ok = subject == pool.Subject(p.prefix) && isOwnPoolRequest(s, data)
	case ok && isProgram(s.Name):
		ok = isOwnProgramMessage(s, rest, data)
	case ok:
		ok = isOwnNodeMessage(s, rest, data)
	}

	if !ok {
		return fmt.Errorf("to %s: %w", subject, errNotItsOwn)
	}
	return nil
}

// isOwnNodeMessage reports whether a node may send data. subject lacks the cluster's prefix.
func isOwnNodeMessage(s *broker.Sender, subject string, data []byte) bool {
	if subject == ledger.EntrySubject("") {
		return isOwnEntry(s, data)
	}

	r, err := wire.Read(data)
	if err != nil || r.Life != s.Life || string(r.Name) != s.Name {
		return false
	}
	if to, ok := strings.CutPrefix(subject, ".n."); ok {
		return isID(to)
	}

	var f wire.Frame
	for r.Next(&f) {
		if (f.Type == wire.TCommand || f.Type == wire.TSend) && !isOwnRequest(s, string(f.Kind), f.Input) {
			return false
		}
	}
	return subject == transport.Subject("", transport.Hub) && r.Err() == nil
}

// isOwnRequest reports whether a request to the authority concerns only its sender.
func isOwnRequest(s *broker.Sender, kind string, input []byte) bool {
	switch kind {
	case membership.KindJoin:
		var q membership.JoinRequest
		return json.Unmarshal(input, &q) == nil && q.Life == s.Life && q.Name == s.Name && len(q.Known) == 0
	case membership.KindBeat, membership.KindLeave:
		var q membership.BeatRequest
		return json.Unmarshal(input, &q) == nil && q.Life == s.Life
	case membership.KindKinds:
		var q membership.KindsRequest
		return json.Unmarshal(input, &q) == nil && q.Life == s.Life
	case membership.KindView, membership.KindProbe, ledger.KindInspect, ledger.KindWaits, ledger.KindStopProgram, ledger.KindState,
		ledger.KindTransfer, ledger.KindLift:
		return true
	}
	return false
}

func isOwnEntry(s *broker.Sender, data []byte) bool {
	e, err := proto.ParseEntry(data)
	return err == nil && s.HasSession(uint64(e.Session)) && (e.Type != proto.EntryOpen || string(e.Name) == s.Name)
}

// isOwnProgramMessage is isOwnNodeMessage for the process of a woven program.
func isOwnProgramMessage(s *broker.Sender, subject string, data []byte) bool {
	if rest, ok := strings.CutPrefix(subject, ".memory."); ok {
		hub, _, _ := strings.Cut(rest, ".")
		if subject = rest[len(hub):]; !isID(hub) {
			return false
		}
	}

	switch subject {
	case ledger.EntrySubject(""):
		return isOwnEntry(s, data)
	case ledger.ProgramStoreSubject(""):
		e, ok := pages.ParseEnvelope(data)
		return ok && s.HasSession(e.Session)
	case ledger.ProgramQuerySubject(""):
		var q proto.ProgramQuery
		return json.Unmarshal(data, &q) == nil && q.ID == s.Life && (q.Process == 0 || proto.ProgramPrefix+q.Name == s.Name)
	case ledger.ProgramReportSubject(""):
		var r proto.ProgramReport
		return json.Unmarshal(data, &r) == nil && proto.ProgramPrefix+r.Name == s.Name
	case ledger.ProgramStatusSubject(""):
		var r status.Report
		return json.Unmarshal(data, &r) == nil && proto.ProgramPrefix+r.Program == s.Name && s.HasSession(r.Session)
	}
	return false
}

func isID(token string) bool {
	_, err := strconv.ParseUint(token, 16, 64)
	return err == nil
}
