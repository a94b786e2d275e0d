package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

const wormholeMetricsPort = "24781"

// wormholes models WebWormhole's signaling server: a host books a slot, a guest joins it, and the server relays their
// messages until one has gone. No slot stays booked for a host that has gone.
type wormholes struct {
	*trial

	// One story at a time has a booked slot. Otherwise a guest whose host has gone could join a stranger, who has
	// got the same number.
	bookingMu sync.Mutex
}

// A wormhole is a slot with its two ends.
type wormhole struct {
	*wormholes
	slot        string
	host, guest *member
}

var errNotRelayed = errors.New("is not relayed")

func newWormholes(t *trial) model {
	w := &wormholes{trial: t}
	return model{story: w.meetBriefly, spans: []span{w.talkAcrossFault, w.waitAcrossFault}}
}

// enter books a new slot if slot is empty, and otherwise joins it.
func (w *wormholes) enter(slot string) (m *member, entered string, err error) {
	m, err = atNextCopy(w.trial, func(address string) (*member, error) {
		return w.joinBySocket(w.name("peer"), address+"/"+slot, http.Header{"Sec-Websocket-Protocol": {"4"}})
	})
	if err != nil {
		return nil, "", err
	}
	frame, err := w.awaitFrame(m, `"slot"`)
	if err != nil {
		m.leave()
		return nil, "", err
	}
	var welcome struct{ Slot string }
	err = json.Unmarshal([]byte(frame), &welcome)
	return m, welcome.Slot, err
}

func (w *wormholes) book() (h *wormhole, err error) {
	h = &wormhole{wormholes: w}
	h.host, h.slot, err = w.enter("")
	return h, err
}

func (h *wormhole) join() (err error) {
	if h.guest, _, err = h.enter(h.slot); err != nil {
		h.host.leave()
	}
	return err
}

func (h *wormhole) isBroken() bool { return h.host.isBroken.Load() || h.guest.isBroken.Load() }

// talk sends a message in each direction.
func (h *wormhole) talk(patience time.Duration) error {
	ends := []*member{h.guest, h.host}
	for i, speaker := range ends {
		text := h.name("message") + "-end"
		if err := speaker.send(text); err != nil {
			return err
		}
		err := eventually(patience, func() error {
			switch wasBroken := h.isBroken(); {
			case ends[1-i].hasReceived(text):
				return nil
			case wasBroken:
				return errFinal
			}
			return fmt.Errorf("a message in slot %s %w", h.slot, errNotRelayed)
		})
		if errors.Is(err, errFinal) {
			return fmt.Errorf("slot %s: %w", h.slot, errBroken)
		}
		if err != nil {
			return err
		}
		h.answered.Add(1)
	}
	return nil
}

// open returns a wormhole that has relayed messages. The server welcomes a guest before it has connected both ends,
// and stops relaying if a message comes sooner. So the clients pause, and begin again if that was not enough.
func (w *wormholes) open() (h *wormhole, err error) {
	for _, pause := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second} {
		w.bookingMu.Lock()
		if h, err = w.book(); err == nil {
			err = h.join()
		}
		w.bookingMu.Unlock()
		if err != nil {
			return nil, err
		}

		time.Sleep(pause)
		if err = h.talk(min(10*pause+time.Second, w.patience)); !errors.Is(err, errNotRelayed) {
			break
		}
	}
	return h, err
}

func (h *wormhole) finish() error {
	err := h.talk(h.patience)
	h.host.leave()
	if err == nil && !h.await(h.guest.isBroken.Load) {
		return fmt.Errorf("the guest of slot %s stays connected after the host has gone", h.slot)
	}
	return err
}

func (w *wormholes) meetBriefly() error {
	h, err := w.open()
	if err != nil {
		return err
	}
	return h.finish()
}

// talkAcrossFault opens a wormhole. After the fault it works, or has ended for both peers.
func (w *wormholes) talkAcrossFault() (func() error, error) {
	h, err := w.open()
	return func() error {
		err := h.talk(w.patience)
		if err == nil {
			return h.finish()
		}
		if w.hasFault && w.await(func() bool { return h.host.isBroken.Load() && h.guest.isBroken.Load() }) {
			w.broken.Add(1)
			return nil
		}
		return err
	}, err
}

// waitAcrossFault books a slot. After the fault a guest can join it, unless the host's connection has broken.
func (w *wormholes) waitAcrossFault() (func() error, error) {
	h, err := w.book()
	return func() error {
		if !w.hasFault {
			return h.join()
		}
		if !h.host.isBroken.Load() {
			if err := h.join(); err != nil {
				return err
			}
		}
		return eventually(w.patience, w.checkNoneBooked)
	}, err
}

func (w *wormholes) checkNoneBooked() error {
	host, _, _ := net.SplitHostPort(w.next())
	a, err := w.sendTo(net.JoinHostPort(host, wormholeMetricsPort), "GET /metrics", "")
	if err == nil && !strings.Contains(a.body, "\nww_busy_slots 0\n") {
		return errors.New("a slot is booked, though no host waits")
	}
	return err
}
