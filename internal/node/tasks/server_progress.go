package tasks

import (
	"encoding/binary"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// progressInterval is the least time between two progress messages of an attempt.
const progressInterval = 200 * time.Millisecond

// progressRoute implements Reporter.
func (x *inboundAttempt) progressRoute(*Attempt) runner.ProgressRoute {
	return runner.ProgressRoute{Resumed: x.in.Resumed, Sink: x, Interval: progressInterval}
}

// SendProgress implements runner.ProgressSink.
func (x *inboundAttempt) SendProgress(p wire.Progress) {
	b := AppendLease(nil, x.Lease())
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(max(p.Done, 0))), uint64(max(p.Total, 0)))
	sendOneWay(x.server.node, transport.ID(x.Origin()), KindProgress+x.server.name, append(b, p.Value...))
}
