// Package bypass runs a program whose traffic bypasses the hub: its coordinator is in home's launcher, and
// members connect to that. Users call this a direct run, and docs/adr/direct-runs.md has the reasons.
//
//	home, err := bypass.Open(ctx, config, place, coordinator) // at home; a launch.Hub
//	defer home.Close()
//
//	member, err := bypass.Join(ctx, config, conn)             // elsewhere; a launch.Link
//	defer member.Close()
//
// The hub keeps only the run's lobby: an ordinary run of the same name, in which the launchers stand in for
// their processes. A member knocks there, and home answers with an invitation.
//
// # Guarantees
//
// Only a launcher that the hub has admitted to the run can connect, and only as one process. It stays in the run only
// while the hub admits it, or home reaches no hub. The run ends if the hub refuses home for a lease.
// All connections use TLS 1.3.
//
// # Failures
//
// A member is lost when one of its connections breaks, or when it has been silent for the lease. It has no effect on the
// run from then on. The run outlives its hub: all launchers enter the lobby again when a hub is back.
//
// # Files
//
//   - home.go, lobby.go, doors.go, guest.go: home's side; its lobby; its listeners; one member as home sees it
//   - member.go: the side of a member
//   - messages.go: what the two sides send besides the traffic of the program
package bypass

import (
	"context"
	"net"
	"time"

	"github.com/distgear/distgear/internal/program/rawsocket"
)

const (
	// beatsPerLease is how often within a lease each side gives a sign of life, and looks for the other's.
	beatsPerLease = 9

	// closeTimeout limits the wait for the other side, or for the hub, to confirm an end.
	closeTimeout = 2 * time.Second

	// retryPause follows an attempt to enter the lobby or to connect that has failed.
	retryPause = 500 * time.Millisecond
)

// pause waits for retryPause, and reports false if ctx has ended.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryPause):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// wrapSocket is a direct.Wrapper for a launcher, which sleeps between small messages.
func wrapSocket(tcp net.Conn) (net.Conn, func([]byte) int) {
	return rawsocket.Wrap(tcp), rawsocket.TryWriter(tcp)
}
