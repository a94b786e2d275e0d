package taskqueue

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit/transcript"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expectations in testdata")

// TestTranscripts runs testdata/*.txt: operations, each followed by its effects. Sessions are letters, and
// tasks are named by their ID. After each operation the machine is replaced by one that is read from its
// snapshot.
func TestTranscripts(t *testing.T) {
	transcript.Run(t, *rewrite, func(out *bytes.Buffer) transcript.Operation {
		return (&player{m: New[string](Limits{}, 0), print: out}).play
	})
}

// player applies the operations of a transcript.
type player struct {
	m       *Machine[string]
	out     Out[string]
	request uint64
	print   *bytes.Buffer
}

// arguments are the words of an operation after its verb: name=value, and others.
type arguments struct {
	words  []string
	values map[string]string
}

func parseArguments(words []string) arguments {
	a := arguments{values: map[string]string{}}
	for _, word := range words {
		if name, value, ok := strings.Cut(word, "="); ok {
			a.values[name] = value
		} else {
			a.words = append(a.words, word)
		}
	}
	return a
}

// number returns the value of a name; 0: it is not given.
func (a arguments) number(name string) int64 {
	n, _ := strconv.ParseInt(a.values[name], 10, 64)
	return n
}

func (a arguments) has(word string) bool { return slices.Contains(a.words, word) }

// session returns the session that the first word names.
func (a arguments) session() machine.Session { return machine.Session(a.words[0][0] - 'a' + 1) }

func sessionName(s machine.Session) string { return string(rune('a' + s - 1)) }

func (p *player) printf(format string, args ...any) { fmt.Fprintf(p.print, "\t"+format+"\n", args...) }

// printError prints the error of an operation, if there is one.
func (p *player) printError(err error) {
	if err != nil {
		p.printf("%v", err)
	}
}

var errNoOperation = errors.New("no such operation")

func (p *player) play(words []string) error {
	p.request++
	verb, args := words[0], parseArguments(words[1:])
	err := errNoOperation
	for _, apply := range []func(string, arguments) error{p.applyToWorker, p.applyToTask, p.applyToExecutor, p.applyToSchedule, p.inspect} {
		if err = apply(verb, args); !errors.Is(err, errNoOperation) {
			break
		}
	}
	if err != nil {
		return err
	}

	for i := range p.out.Effects {
		p.printf("%s", describe(&p.out.Effects[i]))
	}
	p.out.Reset()

	b := snapshotOf(p.m)
	restored := New[string](Limits{}, 0)
	if err := restored.Restore(b, parseText); err != nil {
		return err
	}
	if !bytes.Equal(snapshotOf(restored), b) {
		return errors.New("a restored state is written as other bytes")
	}
	p.m = restored
	return nil
}

func (p *player) applyToWorker(verb string, args arguments) error {
	m, out := p.m, &p.out
	switch verb {
	case "work":
		o := Offer{Slots: int(args.number("slots")), Prefetch: int(args.number("prefetch")), Bytes: int(args.number("bytes"))}
		if kinds := args.values["kinds"]; kinds != "" {
			o.Kinds = strings.Split(kinds, ",")
		}
		if label := args.values["label"]; label != "" {
			name, value, _ := strings.Cut(label, ":")
			o.Labels = map[string]string{name: value}
		}
		m.SetOffer(out, args.session(), o)
	case "parts": // number:slots:kind, and a negative number of slots for a part that stops
		var parts []Part
		for _, word := range args.words[1:] {
			var part Part
			var kind string
			if _, err := fmt.Sscanf(word, "%d:%d:%s", &part.Number, &part.Offer.Slots, &kind); err != nil {
				return err
			}
			part.Offer.Kinds, part.Offer.NestedSlots = strings.Split(kind, ","), -part.Offer.Slots
			parts = append(parts, part)
		}
		m.SetParts(out, args.session(), parts)
	case "busy", "waits", "waitselsewhere", "waitslong", "hangs":
		c := map[string]Condition{"waits": WaitsHere, "waitselsewhere": WaitsElsewhere, "waitslong": WaitsLong, "hangs": Hung}[verb]
		for _, l := range p.leasesOf(args.words[1:]) {
			m.SetCondition(args.session(), LeaseCondition{l, c})
		}
		m.leaseReady(out)
	case "done", "stale":
		p.report(args, verb == "stale")
	case "giveback":
		m.ReturnLeases(out, args.session(), p.leasesOf(args.words[1:]))
	case "kept":
		m.DeclineRecalls(out, args.session(), p.leasesOf(args.words[1:]))
	case "progress":
		m.SetProgress(out, args.session(), p.leasesOf(args.words[1:2])[0], args.number("done"), args.number("total"))
	case "quiet":
		m.MarkQuiet(out, args.session(), "")
	case "heard":
		m.MarkHeard(out, args.session())
	case "expire":
		m.ExpireSession(out, args.session(), "")
	case "unwork":
		m.RemoveWorker(out, args.session(), "")
	default:
		return errNoOperation
	}
	return nil
}

func (p *player) applyToTask(verb string, args arguments) error {
	m, out := p.m, &p.out
	switch verb {
	case "submit":
		p.submit(args)
	case "abandon":
		accepted, ok := m.AbandonSubmission(out, machine.Who{Session: args.session(), Req: uint64(args.number("req"))})
		p.printf("%d in, %v", accepted, ok)
	case "deepen":
		var tasks []*Task[string]
		for _, id := range args.words {
			tasks = append(tasks, m.Find(id))
		}
		m.Deepen(out, uint8(args.number("depth")), args.values["key"], tasks...)
	case "cancel":
		p.printError(m.Cancel(out, m.Find(args.words[0])))
	case "retry":
		p.printError(m.Retry(out, m.Find(args.words[0])))
	case "park":
		p.printError(m.Park(out, m.Find(args.words[0]), "because"))
	case "watch":
		m.Watch(out, args.session(), m.Find(args.words[1]))
	case "batch":
		m.WatchBatch(out, machine.Who{Session: args.session(), Req: p.request}, args.words[1])
	default:
		return errNoOperation
	}
	return nil
}

func (p *player) applyToExecutor(verb string, args arguments) error {
	m, out := p.m, &p.out
	switch verb {
	case "limits":
		m.Configure(out, Limits{
			Capacity: int(args.number("capacity")), Rate: args.number("rate"), Burst: int(args.number("burst")), Running: int(args.number("running")),
			KeyRate: args.number("keyrate"), KeyRunning: int(args.number("keyrunning")), Sticky: args.has("sticky"),
			Retain: args.number("retain"), MaxRetained: int(args.number("most")),
		})
	case "deployrules":
		m.KeepAll(nil)
		m.UseDeployRules()
	case "wish":
		m.ConfigureBy(out, args.session(), Limits{Capacity: int(args.number("capacity")), Running: int(args.number("running")), Retain: args.number("retain")})
		fallthrough
	case "inforce":
		p.printf("capacity %d, running %d, retain %d", m.limits.Capacity, m.limits.Running, m.limits.Retain)
	case "troubles":
		s := m.Stats()
		p.printf("%d hang: %+v; %d have failed: %+v", s.Hung, s.OldestHung, s.Failed, s.LastFailed)
	case "pause":
		m.Pause(args.words[0])
	case "resume":
		m.Resume(out)
	case "tick":
		now, err := strconv.ParseInt(args.words[0], 10, 64)
		if err != nil {
			return err
		}
		m.Tick(out, now)
	default:
		return errNoOperation
	}
	return nil
}

func (p *player) applyToSchedule(verb string, args arguments) error {
	m, out := p.m, &p.out
	switch verb {
	case "schedule":
		p.printError(m.PutSchedule(out, Schedule[string]{
			Name: args.words[0], Timetable: args.values["text"], Spec: Spec{Kind: "k", Deadline: args.number("deadline")}, Val: "in",
			Next: args.number("next"), SkipMissed: args.has("skip"), CatchUpAll: args.has("all"),
		}))
	case "unschedule":
		p.printError(m.RemoveSchedule(args.words[0]))
	case "pauseschedule", "resumeschedule":
		p.printError(m.SetSchedulePaused(out, args.words[0], verb == "pauseschedule"))
	case "next":
		m.SetNextTime(out, args.words[0], args.number("last"), args.number("next"))
	case "ask":
		m.AskNextTimes(out)
	default:
		return errNoOperation
	}
	return nil
}

func (p *player) inspect(verb string, args arguments) error {
	switch verb {
	case "due":
		p.printf("%d", p.m.Due())
	case "stats":
		p.printf("%+v", p.m.Stats())
	case "page":
		f := Filter{State: args.values["state"], Kind: args.values["kind"], Key: args.values["key"], Prefix: args.values["prefix"]}
		tasks, next := p.m.Page(f, uint64(args.number("after")), int(args.number("n")))
		for _, t := range tasks {
			p.printf("%d %s %s", t.Number, t.ID, t.StateName())
		}
		p.printf("next %d", next)
	case "show":
		p.show(p.m.Find(args.words[0]))
	default:
		return errNoOperation
	}
	return nil
}

// leasesOf returns the latest leases of tasks.
func (p *player) leasesOf(ids []string) (leases []Lease) {
	for _, id := range ids {
		t := p.m.Find(id)
		leases = append(leases, Lease{Number: t.Number, Epoch: t.Epoch})
	}
	return leases
}

func (p *player) submit(args arguments) {
	var items []Item[string]
	for _, id := range args.words[1:] {
		if id == "wait" || id == "strict" {
			continue
		}
		s := Spec{
			ID: id, Kind: "k", Key: args.values["key"], Batch: args.values["batch"], Priority: int8(args.number("priority")),
			Idempotent: !args.has("strict"), Retries: uint16(args.number("retries")), NotBefore: args.number("at"), Deadline: args.number("deadline"),
			Retain: args.number("retain"), Size: uint32(args.number("size")), Labels: strings.ReplaceAll(args.values["label"], ":", "="),
		}
		if kind := args.values["kind"]; kind != "" {
			s.Kind = kind
		}
		items = append(items, Item[string]{Task: &Task[string]{}, Spec: s, Val: "in"})
	}

	who := machine.Who{Session: args.session(), Req: p.request}
	n, waits := p.m.Submit(&p.out, who, SubmitOptions{Wait: args.has("wait"), Watch: true, Depth: uint8(args.number("depth"))}, items)
	switch {
	case waits:
		p.printf("%d taken, the others wait as %d", n, p.request)
	case n < len(items):
		p.printf("%d taken, then it is full", n)
	}
}

func (p *player) report(args arguments, stale bool) {
	lease := p.leasesOf(args.words[1:2])[0]
	if stale {
		lease.Epoch--
	}
	outcomes := map[string]Outcome{"ok": OK, "clean": Clean, "dirty": Dirty, "never": NeverRan, "unknown": Unknown}
	r := Report[string]{Lease: lease, Outcome: outcomes[args.words[2]], Permanent: args.has("permanent"), RetryAfter: args.number("after"), Val: "out"}
	if r.Outcome != OK {
		r.Message, r.Val = "it failed", "error"
	}
	if n := p.m.HandleReports(&p.out, args.session(), []Report[string]{r}); n > 0 {
		p.printf("%d stale", n)
	}
}

func (p *player) show(t *Task[string]) {
	if t == nil {
		p.printf("unknown")
		return
	}
	line := fmt.Sprintf("%s: outcome %d, cause %d, attempts %d, lease %d, value %q, since %d", t.StateName(), t.Outcome, t.Cause, t.Attempts, t.Epoch, t.val, t.Since)
	if v, ok := t.Failure(); ok {
		line += fmt.Sprintf(", failure %q", v)
	}
	if reason := t.Reason(); reason != "" {
		line += ", parked " + reason
	}
	p.printf("%s", line)
	for _, a := range t.History() {
		p.printf("  at %s from %d to %d: outcome %d, lost %v, %q", sessionName(a.Worker), a.Began, a.Ended, a.Outcome, a.Lost, a.Message)
	}
}

func describe(e *Effect[string]) string {
	to := ""
	if e.To.Session != 0 {
		to = sessionName(e.To.Session)
	}
	if e.To.Req != 0 {
		to += fmt.Sprintf(" (%d)", e.To.Req)
	}

	switch e.Code {
	case StartTask:
		return fmt.Sprintf("%s: run %s, lease %d", to, e.Task.ID, e.Lease.Epoch)
	case RecallLease:
		return fmt.Sprintf("%s: recall %s", to, e.Task.ID)
	case StopTask:
		return fmt.Sprintf("%s: stop %s", to, e.Task.ID)
	case TaskFinished:
		return fmt.Sprintf("%s: %s is %s, outcome %d, cause %d", to, e.Task.ID, e.Task.StateName(), e.Task.Outcome, e.Task.Cause)
	case TaskProgressed:
		done, total := e.Task.Progress()
		return fmt.Sprintf("%s: %s did %d of %d", to, e.Task.ID, done, total)
	case SubmissionAccepted:
		return to + ": accepted"
	case SubmissionWaits:
		return to + ": waits for room"
	case TaskRefused:
		return fmt.Sprintf("%s: %s refused: %v", to, e.Text, e.Err)
	case AskNextTime:
		return fmt.Sprintf("asked for the time of %s (%s) after %d", e.Schedule.Name, e.Schedule.Timetable, e.Schedule.AskedAfter)
	case BatchFinished:
		return fmt.Sprintf("%s: batch %s has ended, %d ok, %d failed", to, e.Text, e.OK, e.Failed)
	default:
		return fmt.Sprintf("%s: %+v", to, e)
	}
}
