package bypass

// This file is home's side of the lobby.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// How long a member may stay in the run while home is in the lobby and the member is not, in beats.
const (
	// beatsAfterLeaving lets a member knock again whose session has ended because the hub has stood still.
	beatsAfterLeaving = beatsPerLease / 3

	// beatsInNewLobby lets a member wait out the lease of its session at a hub that is gone.
	beatsInNewLobby = 3 * beatsPerLease
)

// keepLobby serves the lobby until Close, and opens it again whenever the hub has lost it.
func (h *Home) keepLobby(home *process) {
	h.mu.Lock()
	seat := h.seat
	h.mu.Unlock()

	config := h.config
	config.Role, config.Notify = relay.Home, nil

	for seat != nil {
		stop := context.AfterFunc(h.life, seat.Close)
		h.serveLobby(seat)
		stop()

		// An operator stops the run by ending its lobby.
		select {
		case <-seat.Done():
			if seat.Err() == nil {
				home.End(seat.Result())
				seat.Close()
				return
			}
		case <-h.life.Done():
		}

		h.changeSeat(nil)
		seat.Close()

		// Without its right the run would go on where no operator can see or stop it.
		var err error
		if seat, err = retakeSeat(h.life, config, h.lease); err == nil {
			h.changeSeat(seat)
		} else if errors.Is(err, relay.ErrNotAdmitted) {
			home.End(protocol.ExitFatal, fmt.Sprintf("distgear: the hub no longer admits this run: %v\n", err))
		}
	}
}

// changeSeat forgets who was in the last lobby.
func (h *Home) changeSeat(seat *seat) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.seat = seat
	for _, g := range h.guests {
		h.noteAbsence(g, beatsInNewLobby)
	}
}

// noteAbsence records that a guest is not in the lobby. An invitation that is unused becomes void. mu is held.
func (h *Home) noteAbsence(g *guest, beats int) {
	if g.inLobbyAs, g.beatsLeft = 0, beats; !g.isServed {
		delete(h.guests, g.ticket)
		g.closeConnections()
	}
}

// serveLobby answers the members until the session or the lobby ends.
func (h *Home) serveLobby(seat *seat) {
	greeted := map[uint32]bool{} // a second greeting would end the lobby
	for m, ok := seat.receive(); ok; m, ok = seat.receive() {
		var k knock
		switch {
		case m.Kind == protocol.Left:
			delete(greeted, m.Process)
			h.handleLeaving(m.Process)
		case m.Kind != protocol.Notice || json.Unmarshal(m.Body, &k) != nil:
		case k.Failure != "":
			h.config.Notify(fmt.Sprintf("member %s: %.500s", protocol.Label(k.Name, k.Host), ship.Printable(k.Failure)))
		case greeted[m.Process]:
		case k.Ticket != "":
			greeted[m.Process] = true
			h.handleReturn(m.Process, k.Ticket)
			seat.send(protocol.Greeting, m.Process, invitation{}) // the hub holds back the member's messages until then
		default:
			greeted[m.Process] = true
			seat.send(protocol.Greeting, m.Process, h.invite(seat, m.Process, &k))
		}
	}
}

func (h *Home) invite(seat *seat, visitor uint32, k *knock) invitation {
	offer, err := h.doors.offerFor(h.life, seat.LocalAddress(), k.Hub)
	if err != nil {
		return invitation{Refusal: err.Error()}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	g := &guest{home: h, name: k.Name, host: k.Host, ticket: rand.Text()[:ticketSize], inLobbyAs: visitor}
	h.guests[g.ticket] = g
	return invitation{Offer: offer.Bytes(), Ticket: g.ticket, Lease: h.lease}
}

func (h *Home) handleReturn(visitor uint32, ticket string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if g := h.guests[ticket]; g != nil {
		g.inLobbyAs = visitor
	}
}

func (h *Home) handleLeaving(visitor uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, g := range h.guests {
		if g.inLobbyAs == visitor {
			h.noteAbsence(g, beatsAfterLeaving)
		}
	}
}
