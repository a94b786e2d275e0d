// Package calls has the calls that are slips, and those that only look like one.
package calls

import (
	"context"
	crand "crypto/rand"
	"database/sql"
	"expvar"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/shared"
)

type Logger interface{ Info(...any) }

type queries interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
}

var (
	step   *distgear.Action[int, int]
	child  *distgear.Event[int, int]
	pool   *executor.Executor
	db     *sql.DB
	tables queries
	logger Logger

	total    int
	byName   map[string]int
	cache    sync.Map
	counter  atomic.Int64
	seconds  expvar.Float
	dice     = rand.New(rand.NewPCG(1, 2))
	defaults = struct{ limit int }{3}
)

var _ = distgear.Event[int, int]{Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
	limited, cancel := context.WithDeadline(ctx, time.Now().Add(time.Hour)) // want clock: use Run.Now
	defer cancel()
	_ = time.NewTicker(time.Second) // want clock: timer
	began := time.Now()             // want clock: time.Now
	slog.Info("began", "at", began)
	if time.Since(began) > time.Hour { // want clock: time.Since
		return 0, nil
	}
	if left := time.Until(began); left > 0 { // want clock: Run.SleepUntil
		in++
	}

	in += rand.IntN(6)                          // want random: use Run.Rand
	in += dice.IntN(6)                          // want random: rand.Rand.IntN
	_ = crand.Text()                            // want random: rand.Text
	_, _ = io.ReadFull(crand.Reader, []byte{0}) // want random: rand.Reader
	_ = uuid.NewString()                        // want random: Run.ID

	_, _ = http.Get("http://shop.example")    // want effect: uses the network
	_, _ = net.Dial("tcp", "shop.example:80") // want effect: uses the network
	_ = db.QueryRow("select 1")               // want effect: uses a database
	_, _ = tables.ExecContext(ctx, "delete")  // want effect: sends a request
	_ = exec.Command("true").Run()            // want effect: starts a process
	_, _ = os.ReadFile("prices")              // want effect: uses files

	n := r.Node()
	_ = step.Send(ctx, n, distgear.Any(), in)                  // want effect: use Action.Run
	_, _ = child.Raise(ctx, n, in)                             // want effect: use Event.RaiseFrom
	_, _ = executor.Submit(ctx, pool, step, in)                // want effect: executor.ID
	_ = n.TellRun(ctx, "other", distgear.Signal{Name: "paid"}) // want effect: Node.TellRun
	_ = n.Members(ctx)                                         // want effect: use Run.Members
	_, _ = shared.NewCounter(n, "orders").Add(ctx, 1)          // want effect: shared.Counter.Add
	_, _ = shared.NewMutex(n, "account").Lock(ctx)             // want effect: KeyConcurrency

	total++                   // want effect: package variable total
	defaults.limit = in       // want effect: package variable defaults
	delete(byName, "x")       // want effect: package variable byName
	cache.Store(in, in)       // want effect: package variable cache
	in += int(counter.Add(1)) // want effect: package variable counter
	return step.Run(limited, r, distgear.Any(), in)
}}

func measure(began time.Time) { seconds.Add(time.Since(began).Seconds()) }

func logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, time.Now().Format(time.TimeOnly)+format, args...)
}

func now() time.Time { return time.Now().UTC() }

var _ = distgear.Event[int, int]{Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
	defer measure(time.Now())
	began := now()
	logf("took %v", time.Since(began))
	logger.Info(time.Now().Unix(), uuid.NewString())
	distgear.Logger(ctx).Info("began", slog.Time("at", time.Now()))
	if took := time.Since(began); took > time.Second {
		log.Printf("slow: %v", took)
	}
	counter.Add(1)

	limited, cancel := context.WithDeadline(ctx, r.Now().Add(time.Hour))
	defer cancel()
	_, cancel = context.WithTimeout(ctx, time.Minute)
	defer cancel()

	options := defaults
	options.limit = total + byName["x"] + r.Rand().IntN(6) + rand.New(rand.NewPCG(uint64(in), 0)).IntN(6)
	_ = uuid.NewSHA1(uuid.NameSpaceURL, []byte(r.ID()))
	_ = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).After(r.Now())
	_, _ = http.NewRequest(http.MethodGet, "http://shop.example", nil)

	_, _ = executor.Submit(ctx, pool, step, in, executor.ID("once"))
	_ = r.Node().TellRun(ctx, "other", distgear.Signal{Name: "paid", ID: "once"})
	_, _ = step.Call(distgear.Repeatable(ctx), r.Node(), distgear.Any(), in)
	_, _ = r.Members(ctx)
	_, _ = child.RaiseFrom(ctx, r, in)
	return child.Run(limited, r, distgear.Any(), in)
}}
