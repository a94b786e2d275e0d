package broker

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// NATS names a preferred first leader when it creates a replicated stream. That server may win an election
// with an empty log, by the vote of another empty server. It gets this privilege whenever it learns of the
// stream from the entry that has created it: also when it has lost its directory, and catches up. Two replaced
// hubs would then overrule the one that has the data. Snapshots, which each server takes once a minute, do
// not confer the privilege.

// preferenceLifetime is how long after a stream's creation a server may lack such a snapshot.
const preferenceLifetime = 5 * time.Minute

// revokePreferredLeader makes sure that no empty server can become the leader of a stream that has data.
func revokePreferredLeader(ctx context.Context, js jetstream.JetStream, info *jetstream.StreamInfo) error {
	if info.Config.Replicas <= 1 || info.TimeStamp.Sub(info.Created) > preferenceLifetime {
		return nil
	}

	// An update names no preferred leader, and replaces the creation for a server that catches up. Such a
	// server applies the last entry only after it has caught up, so the first update must not be the last.
	for range 2 {
		if _, err := js.UpdateStream(ctx, info.Config); err != nil {
			return err
		}
	}
	return nil
}

// revokePreferredLeaderOf is revokePreferredLeader for the stream of this name.
func revokePreferredLeaderOf(ctx context.Context, js jetstream.JetStream, name string) error {
	s, err := js.Stream(ctx, name)
	if err != nil {
		return err
	}
	return revokePreferredLeader(ctx, js, s.CachedInfo())
}
