package relay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// quietWait is how long a start may take before the user is told what it waits for.
const quietWait = 2 * time.Second

// otherBuild begins the hub's reason to refuse a process of another build. The quoted build of the run follows.
const otherBuild = "it runs build "

// refusal returns the error for a reason of the hub. The hub has no code for it but its words.
func refusal(reason string) error {
	if strings.HasPrefix(reason, otherBuild) {
		return fmt.Errorf("%w: %s", ErrOtherBuild, reason)
	}
	return fmt.Errorf("%w: %s", ErrRefused, reason)
}

// reportRefusal tells the hubs if a would-be member has been refused, so that they can tell home.
// The run's own state cannot do that: it has to be the same when the log of an earlier release is replayed.
func (p *Process) reportRefusal(ctx context.Context, cfg *Config, err error) {
	if !errors.Is(err, ErrRefused) || cfg.Role == Home || cfg.Role == Copy || cfg.Bypass != nil || cfg.Visits {
		return
	}
	reason := strings.TrimPrefix(err.Error(), ErrRefused.Error()+": ")
	if errors.Is(err, ErrOtherBuild) {
		reason = "other build"
	}

	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	report, _ := json.Marshal(proto.ProgramReport{Name: cfg.Name, Refused: reason}) // strings and zeroes
	if p.hub.Publish(ledger.ProgramReportSubject("dg."+cfg.Cluster), report) == nil {
		_ = p.hub.Flush(ctx) // the refused process reports its own error in any case
	}
}

func (p *Process) countArrival(kind protocol.Kind) {
	if kind == protocol.Joined {
		p.arrivals.Add(1)
	}
}

// Arrivals returns how many members have joined after this process.
func (p *Process) Arrivals() int {
	if p.bypass != nil {
		return p.bypass.Arrivals()
	}
	return int(p.arrivals.Load())
}

// watchArrivals tells the user, at each change, how many of the awaited members have joined.
func (p *Process) watchArrivals(cfg *Config) {
	var said, refused string
	for wait := quietWait; p.Arrivals() < cfg.Awaited; wait = reportEvery {
		select {
		case <-time.After(wait):
		case <-p.done:
			return
		}

		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		if answer, err := askHub(ctx, p.hub, cfg, 0); err == nil && answer.Refused != "" {
			refused = "; one refused: " + answer.Refused
		}
		cancel()

		joined := p.Arrivals()
		if line := fmt.Sprintf("waiting for members: %d of %d%s", joined, cfg.Awaited, refused); line != said && joined < cfg.Awaited {
			said = line
			cfg.Notify(line)
		}
	}
}
