package programs

// This file attaches processes to a run whose traffic bypasses its hub.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/program/bypass"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/rawsocket"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A directRun is what a remoteHub has for the setting -direct.
type directRun struct {
	isWanted bool // a run that this launcher begins is to be direct
	place    direct.Place

	newCoordinator func() launch.InProcess
	home           *bypass.Home // nil unless this launcher has begun a direct run
}

// parseDirect checks the settings of a direct run.
func parseDirect(s *settings.Settings, isDurable bool) (d directRun, err error) {
	d.place = direct.Place{Listen: s.Forward, Announce: s.Announce}
	if d.isWanted, err = strconv.ParseBool(cmp.Or(s.Run.Direct, "false")); err != nil {
		return d, fmt.Errorf("DISTGEAR_DIRECT is %q: want true or false", s.Run.Direct)
	}
	if d.isWanted && isDurable {
		return d, errors.New("a run cannot be both direct (DISTGEAR_DIRECT) and durable (DISTGEAR_DURABLE): a direct run outlives its hub anyway, so omit durable")
	}
	return d, nil
}

// beginDirectRun begins a direct run, if one is wanted. It returns nil without one if the process has to go through the hub.
func (h *remoteHub) beginDirectRun(ctx context.Context, config relay.Config) error {
	d := &h.direct
	if !d.isWanted || config.Role == relay.Member {
		return nil
	}

	coordinator := d.newCoordinator()
	home, err := bypass.Open(ctx, config, d.place, coordinator.Host)
	if err == nil {
		d.home = home
		h.noteFirstSession(home.Lobby().Warning())
		h.wills.Store(protocol.Home, home.Lobby().Will())
		return nil
	}

	coordinator.Close()
	if _, isDirect := errors.AsType[*relay.BypassError](err); config.Role == relay.First && (isDirect || errors.Is(err, relay.ErrRefused)) {
		return nil // the run has begun elsewhere
	}
	return err
}

// attachMember attaches a process to a run at the hub, and follows the hub if that sends it on to home.
func (h *remoteHub) attachMember(ctx context.Context, config relay.Config, conn net.Conn) (attachment, error) {
	for build := config.Build; ; config.Build = build {
		attempt := &attemptConn{Conn: rawsocket.Wrap(conn)} // the relay cannot see the socket within
		p, err := relay.Attach(ctx, config, attempt)
		if err == nil {
			attempt.admitted()
			h.noteFirstSession(p.Warning())
			h.wills.Store(int(p.Number()), p.Will())
			return relayed{p, attempt}, nil
		}

		lobby, isDirect := errors.AsType[*relay.BypassError](err)
		if !isDirect {
			return nil, err
		}

		// A standing worker reports the failure of its member itself.
		config.Role, config.Build = relay.Member, lobby.Build
		member, err := bypass.Join(ctx, config, conn, !h.forWorker)
		if err == nil {
			h.noteFirstSession(member.Warning())
			return member, nil
		}

		// The run has ended meanwhile, or its hub has. A member waits for the next run of its name.
		if _, isNext := errors.AsType[*relay.BypassError](err); !isNext && !errors.Is(err, bypass.ErrLobbyGone) && !errors.Is(err, relay.ErrOtherBuild) {
			return nil, err
		}
	}
}
