package changes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// The carriers take their types as type arguments, which cannot be generated at run time. So *written and *read stand in:
// bind makes package codec take each for a pointer to a generated struct. The locks keep their targets from being copied.
type (
	written struct{ _ sync.Mutex }
	read    struct{ _ sync.Mutex }
)

//go:linkname typeInfos github.com/distgear/distgear/internal/base/codec.typeInfos
var typeInfos sync.Map

func bind[T any](generated reflect.Type) {
	pointer := reflect.PointerTo(generated)
	_, _ = codec.AppendAny(nil, reflect.Zero(pointer).Interface()) // only to make its entry
	info, _ := typeInfos.Load(pointer)
	typeInfos.Store(reflect.TypeFor[*T](), info)
}

// A trial sends one value of a generated type to readers that have another version of the type.
type trial struct {
	t                    *testing.T // outside of the bubble, so that one failure does not end the series
	name                 string
	sender, reader, lone *distgear.Node
	from, to             *layout
	dropped              map[int]bool
	edit                 editKind
	value                reflect.Value // a pointer

	over    atomic.Bool // the stand-ins may be bound to other types
	mu      sync.Mutex
	arrived map[string]bool // by carrier
}

// sent returns the value for a carrier. Work that is left from an earlier trial must not encode it as the present type.
func (x *trial) sent() *written {
	if x.over.Load() {
		return nil
	}
	return reflect.NewAt(reflect.TypeFor[written](), x.value.UnsafePointer()).Interface().(*written)
}

// compare judges a value that a carrier has delivered without an error. The fields in omitted may be missing.
func (x *trial) compare(carrier string, got any, l *layout, omitted map[int]bool) {
	if x.over.Load() {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.arrived[carrier] = true

	value := reflect.NewAt(l.goType(), reflect.ValueOf(got).UnsafePointer())
	if paths := dataOf(x.value, x.from, omitted).differences(dataOf(value, l, omitted)); len(paths) > 0 {
		x.t.Errorf("%s: %s changes %q\nfrom %v\nto   %v", x.name, carrier, paths, x.from.goType(), x.to.goType())
	}
}

func (x *trial) receive(carrier string, got *read, err error) {
	if err == nil {
		x.compare(carrier, got, x.to, x.dropped)
	}
}

// look is receive for a reader that leaves the value where it is, and so need not see the fields that it lacks.
func (x *trial) look(carrier string, got *read, err error) {
	lacked := map[int]bool{}
	markFields(x.from, lacked, true)
	markFields(x.to, lacked, false)
	if err == nil {
		x.compare(carrier, got, x.to, lacked)
	}
}

func markFields(l *layout, ids map[int]bool, mark bool) {
	if l.elem != nil {
		markFields(l.elem, ids, mark)
	}
	for _, f := range l.fields {
		ids[f.id] = mark
		markFields(f.layout, ids, mark)
	}
}

// reread judges what the first version finds after the second has read the value and written it again.
func (x *trial) reread(carrier string, got *written, err error) {
	if err == nil {
		x.compare(carrier+", written again", got, x.from, x.dropped)
	}
}

func (x *trial) kind(carrier string) string { return x.name + "." + carrier }

func (x *trial) taking(carrier string) *distgear.Action[*read, struct{}] {
	return &distgear.Action[*read, struct{}]{Name: x.kind(carrier), Do: func(_ context.Context, in *read) (struct{}, error) {
		x.receive(carrier, in, nil)
		return struct{}{}, nil
	}}
}

func (x *trial) takingEvent(carrier string, isDurable bool) *distgear.Event[*read, struct{}] {
	return &distgear.Event[*read, struct{}]{Name: x.kind(carrier), Durable: isDurable, On: func(_ context.Context, _ *distgear.Run, in *read) (struct{}, error) {
		x.receive(carrier, in, nil)
		return struct{}{}, nil
	}}
}

func (x *trial) giving(carrier string) *distgear.Action[struct{}, *written] {
	return &distgear.Action[struct{}, *written]{Name: x.kind(carrier), Do: func(context.Context, struct{}) (*written, error) { return x.sent(), nil }}
}

func (x *trial) sending(carrier string) *distgear.Action[*written, struct{}] {
	return &distgear.Action[*written, struct{}]{Name: x.kind(carrier), Do: notServed[*written, struct{}]}
}

func (x *trial) asking(carrier string) *distgear.Action[struct{}, *read] {
	return &distgear.Action[struct{}, *read]{Name: x.kind(carrier), Do: notServed[struct{}, *read]}
}

// notServed is the Do that an executor asks of a submitter's action.
func notServed[In, Out any](context.Context, In) (none Out, _ error) {
	return none, errors.ErrUnsupported
}

// throughCalls, like the other methods that follow, ignores errors: a refusal is a right outcome.
func (x *trial) throughCalls(ctx context.Context) {
	if x.reader.Handle(x.taking("call"), x.giving("result")) != nil {
		return
	}
	synctest.Wait()

	out, err := x.asking("result").Call(ctx, x.sender, distgear.Any(), struct{}{})
	x.receive("result", out, err)
	_, _ = x.sending("call").Call(ctx, x.sender, distgear.Any(), x.sent())
}

func (x *trial) throughTasks(ctx context.Context) {
	for carrier, cfg := range map[string]executor.Config{"task": {}, "durable task": {Durable: true}} {
		kind := fmt.Sprint(cfg.Durable)
		in, out := x.taking(carrier), x.giving(kind+"out")
		in.Name = x.kind(kind)
		go cfg.New(x.reader, kind).Work(ctx, 2, in, out) //nolint:errcheck // it ends with ctx
		synctest.Wait()

		ex := cfg.New(x.sender, kind)
		_, _ = executor.Submit(ctx, ex, x.sending(kind), x.sent())
		if f, err := executor.Submit(ctx, ex, x.asking(kind+"out"), struct{}{}); err == nil {
			go func() {
				got, err := f.Wait(ctx)
				x.receive(carrier+" result", got, err)
			}()
		}
	}
}

func (x *trial) throughRuns(ctx context.Context) {
	step := durable(x.kind("steps"), func(ctx context.Context, r *distgear.Run, _ struct{}) error {
		got, err := x.asking("stepresult").Run(ctx, r, distgear.Any(), struct{}{})
		x.receive("step result", got, err)
		return nil
	})
	stepInput := durable(x.kind("stepinputs"), func(ctx context.Context, r *distgear.Run, _ struct{}) error {
		_, _ = x.sending("step").Run(ctx, r, distgear.Any(), x.sent())
		return nil
	})
	rounds := durable(x.kind("rounds"), func(_ context.Context, r *distgear.Run, in *read) error {
		if r.Round() == 0 {
			return r.Continue(x.sent())
		}
		x.receive("continuation", in, nil)
		return nil
	})
	talk := durable(x.kind("talk"), func(ctx context.Context, r *distgear.Run, _ struct{}) error {
		question, err := r.Receive(ctx, x.kind("ask"))
		if err != nil {
			return err
		}
		_ = question.Reply(x.sent())

		var got *read
		err = testkit.ReceiveSignal(ctx, r, x.kind("tell"), &got)
		x.receive("signal", got, err)
		return nil
	})
	result := &distgear.Event[struct{}, *written]{Name: x.kind("runresult"), Durable: true, On: func(context.Context, *distgear.Run, struct{}) (*written, error) {
		return x.sent(), nil
	}}
	if x.reader.Handle(x.takingEvent("event", false), x.takingEvent("run", true), x.taking("step"), x.giving("stepresult"), step, stepInput, rounds, talk, result) != nil {
		return
	}
	synctest.Wait()

	for _, carrier := range []string{"event", "run"} {
		_, _ = (&distgear.Event[*written, struct{}]{Name: x.kind(carrier)}).Raise(ctx, x.sender, x.sent())
	}
	_, _ = rounds.Raise(ctx, x.sender, nil)
	for _, e := range []*distgear.Event[struct{}, struct{}]{step, stepInput, talk} {
		_, _ = e.Raise(ctx, x.sender, struct{}{}, distgear.ID(e.Name))
	}
	if f, err := (&distgear.Event[struct{}, *read]{Name: result.Name}).Raise(ctx, x.sender, struct{}{}); err == nil {
		got, err := f.Wait(ctx)
		x.receive("run result", got, err)
	}

	_ = x.sender.TellRun(ctx, record.RunID(talk.Name), distgear.Signal{Name: x.kind("tell"), Value: x.sent()})
	var got *read
	err := x.sender.AskRun(ctx, record.RunID(talk.Name), distgear.Signal{Name: x.kind("ask")}, &got)
	x.receive("reply", got, err)
}

func (x *trial) throughMaps(ctx context.Context) {
	first, second := shared.NewMap[string, *written](x.sender, x.kind("map")), shared.NewMap[string, *read](x.reader, x.kind("map"))
	rewrites := map[string]func(key string) (*read, error){
		"Compute": func(key string) (*read, error) {
			v, _, err := second.Compute(ctx, key, func(v *read, _ bool) (*read, bool) { return v, true })
			return v, err
		},
		"Load and Store": func(key string) (*read, error) {
			v, _, err := second.Load(ctx, key)
			if err == nil {
				err = second.Store(ctx, key, v)
			}
			return v, err
		},
		"transaction": func(key string) (v *read, err error) {
			err = shared.Atomically(ctx, x.reader, func(tx *shared.Tx) error {
				v, _, err = second.In(tx).Load(key)
				second.In(tx).Store(key, v)
				return err
			})
			return v, err
		},
	}

	for key, rewrite := range rewrites {
		err := first.Store(ctx, key, x.sent())
		if loneErr := shared.NewMap[string, *written](x.lone, x.kind("map")).Store(ctx, key, x.sent()); (err == nil) != (loneErr == nil) {
			x.t.Errorf("%s: a cluster returns %v, and a process that is alone %v", x.name, err, loneErr)
		}
		if err == nil {
			got, err := rewrite(key)
			x.look(key, got, err)
			if x.edit == removal && errors.Is(err, codec.ErrMisfit) {
				x.t.Errorf("%s: %s by a version that only lacks a field: %v", x.name, key, err)
			}
			again, _, err := first.LoadLatest(ctx, key)
			x.reread(key, again, err)
		}
	}

	if first.Store(ctx, "from", x.sent()) == nil && shared.Atomically(ctx, x.reader, func(tx *shared.Tx) error {
		v, _, err := second.In(tx).Load("from")
		second.In(tx).Delete("from")
		second.In(tx).Store("to", v)
		return err
	}) == nil {
		again, _, err := first.LoadLatest(ctx, "to")
		x.reread("move", again, err)
	}
}

func (x *trial) throughQueuesAndTopics(ctx context.Context) {
	if shared.NewQueue[*written](x.sender, x.kind("queue"), 0).Put(ctx, x.sent()) == nil {
		got, _, err := shared.NewQueue[*read](x.reader, x.kind("queue"), 0).Poll(ctx)
		x.receive("queue", got, err)
	}

	sub, err := shared.NewTopic[*read](x.reader, x.kind("topic")).Subscribe(ctx, 1)
	if err == nil {
		_, err = shared.NewTopic[*written](x.sender, x.kind("topic")).Publish(ctx, x.sent())
	}
	if err == nil {
		m, err := sub.Next(ctx)
		x.receive("topic", m.Value, err)
	}
}

func (x *trial) throughSpaces(ctx context.Context) {
	first, second := space.New[*written](x.sender, x.kind("space")), space.New[*read](x.reader, x.kind("space"))
	if _, err := first.Write(ctx, x.sent()); err != nil {
		return
	}
	if entries, err := second.List(ctx); err == nil {
		x.look("space", entries[0].Value, nil)
		_, _ = second.Replace(ctx, entries[0], entries[0].Value)
	}
	again, _, err := first.TryRead(ctx)
	x.reread("space", again, err)

	got, _, err := second.TryTake(ctx)
	x.receive("space, taken", got, err)
}

func (x *trial) throughBlackboards(ctx context.Context) {
	const first, second = blackboard.Level[*written]("level"), blackboard.Level[*read]("level")
	var id blackboard.ID
	board := blackboard.New(x.sender, x.kind("board"))
	if board.Update(ctx, func(tx *blackboard.Tx) error {
		id = first.Post(tx, blackboard.Hypothesis[*written]{Value: x.sent()})
		return nil
	}) != nil {
		return
	}

	_ = board.Update(ctx, func(tx *blackboard.Tx) error {
		h, _, err := second.Get(tx, id)
		if x.edit != recasting { // a hypothesis does not say which fields its writer has omitted
			x.look("blackboard", h.Value, err)
		}
		h.Belief = 1
		second.Change(tx, h)
		return err
	})
	_ = board.View(ctx, func(tx *blackboard.Tx) error {
		h, _, err := first.Get(tx, id)
		x.reread("blackboard", h.Value, err)
		return nil
	})
}

// throughCodec passes the struct itself, which takes other paths than a pointer to it.
func (x *trial) throughCodec(context.Context) {
	got := reflect.New(x.to.goType())
	data, err := codec.AppendAny(nil, x.value.Elem().Interface())
	if errors.Join(err, codec.DecodeAny(data, got.Interface())) == nil {
		x.compare("struct", got.Interface(), x.to, x.dropped)
	}
	if err != nil || len(data) == 0 || x.edit != renaming && x.from != x.to {
		return
	}

	// A caller and release 0.5.0 write no marks, and a renamed field is noticed all the same.
	var plain bytes.Buffer
	plain.WriteByte(codec.TagJSON)
	must.OK(x.t, json.Compact(&plain, data[1:]))
	for carrier, payload := range map[string][]byte{"unmarked": plain.Bytes(), "caller": codec.AsCallers(plain.Bytes())} {
		if codec.DecodeAny(payload, got.Interface()) == nil {
			x.compare(carrier, got.Interface(), x.to, x.dropped)
		}
	}
}

// draw sets the types and the value of a trial.
func (x *trial) draw(g *generator) {
	x.from, x.dropped = g.structure(3), map[int]bool{}
	switch x.to = x.from; g.IntN(10) {
	case 0:
		g.withConflict(x.from)
	case 1:
	default:
		x.to = g.edit(x.from, x.dropped)
	}

	x.edit, x.value = g.lastEdit, reflect.New(x.from.goType())
	g.fill(x.value.Elem(), x.from)
	bind[written](x.from.goType())
	bind[read](x.to.goType())
}

var generatedValues = flag.Int("values", 0, "how many values TestGenerated_ValuesArriveWholeOrAreRefused sends; 0: a sample")

func TestGenerated_ValuesArriveWholeOrAreRefused(t *testing.T) {
	const carriers, perCluster = 31, 25
	seed, trials, arrivals := testkit.Seed(t), cmp.Or(*generatedValues, testkit.Sized(perCluster, 4*perCluster)), map[string]int{}

	for begin := 0; begin < trials; begin += perCluster {
		if begin > 0 && begin%500 == 0 {
			t.Logf("%d values are done", begin)
		}
		inSite(t, func(_ *testing.T, s *site) {
			sender, reader, lone := s.join(), s.join(), s.network.Join(distgear.Config{Name: "lone"})
			for i := begin; i < begin+perCluster; i++ {
				x := &trial{t: t, name: fmt.Sprint("trial", i), sender: sender, reader: reader, lone: lone, arrived: map[string]bool{}}
				x.draw(&generator{Rand: rand.New(rand.NewPCG(seed, uint64(i)))})

				for _, through := range []func(context.Context){
					x.throughCodec, x.throughMaps, x.throughQueuesAndTopics, x.throughSpaces, x.throughBlackboards, x.throughCalls, x.throughTasks, x.throughRuns,
				} {
					ctx, cancel := context.WithTimeout(s.t.Context(), 50*time.Millisecond)
					through(ctx)
					<-ctx.Done()
					cancel()
				}

				synctest.Wait()
				x.over.Store(true)
				for carrier := range x.arrived {
					arrivals[carrier]++
				}
			}
		})
	}

	// Refusing everything would pass too.
	t.Logf("arrivals of %d values: %v", trials, arrivals)
	must.Equal(t, "carriers that have delivered values", len(arrivals), carriers)
}
