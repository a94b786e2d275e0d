package main

import (
	"fmt"
	"net/http"
	"strings"
)

// wampRouter models nexus, a router for WAMP: events reach all subscribers, no session ID comes twice, and a procedure
// has one callee until that has gone.
type wampRouter struct {
	*trial
	sessions uniqueSet
}

// The codes of WAMP's messages.
const (
	wampHello, wampWelcome        = 1, 2
	wampError, wampPublish        = 8, 16
	wampSubscribe, wampSubscribed = 32, 33
	wampRegister, wampRegistered  = 64, 65
)

func newWAMPRouter(t *trial) model {
	w := &wampRouter{trial: t}
	r := &room{trial: t, talk: 6, join: w.join, checkEmpty: w.checkFree}
	return model{story: w.compete, spans: []span{r.span}}
}

func (w *wampRouter) connect(name, address string) (*member, error) {
	m, err := w.joinBySocket(name, address+"/", http.Header{"Sec-Websocket-Protocol": {"wamp.2.json"}})
	if err != nil {
		return nil, err
	}
	hello := fmt.Sprintf(`[%d,"judged",{"roles":{"publisher":{},"subscriber":{},"callee":{}}}]`, wampHello)
	welcome, err := w.request(m, hello, fmt.Sprintf("[%d,", wampWelcome))
	if err != nil {
		return nil, err
	}
	return m, w.sessions.add("the session ID", strings.Split(welcome, ",")[1])
}

func (w *wampRouter) connectToNext() (*member, error) {
	return atNextCopy(w.trial, func(address string) (*member, error) { return w.connect(w.name("client"), address) })
}

// ask sends a request about a topic or a procedure, whose response must have the expected code.
func (w *wampRouter) ask(m *member, code int, uri string, expected int) error {
	id := 1e6 + w.serial.Add(1) // larger than the IDs that the router counts
	response, err := w.request(m, fmt.Sprintf(`[%d,%d,{},%q]`, code, id, uri), fmt.Sprintf(",%d,", id))
	if err == nil && !strings.HasPrefix(response, fmt.Sprintf("[%d,", expected)) {
		return fmt.Errorf("request %d for %s gets %q, and should get the code %d", code, uri, response, expected)
	}
	return err
}

// join subscribes to the room, and registers a procedure with the member's name.
func (w *wampRouter) join(name, address string) (*member, error) {
	m, err := w.connect(name, address)
	if err != nil {
		return nil, err
	}
	if err := w.ask(m, wampRegister, name, wampRegistered); err != nil {
		return nil, err
	}
	err = w.ask(m, wampSubscribe, "room", wampSubscribed)
	sendFrame := m.send
	m.send = func(text string) error {
		return sendFrame(fmt.Sprintf(`[%d,%d,{},"room",[%q]]`, wampPublish, w.serial.Add(1), text))
	}
	return m, err
}

func (w *wampRouter) checkFree(procedures []string) error {
	m, err := w.connectToNext()
	if err != nil {
		return err
	}
	defer m.leave()
	for _, procedure := range procedures {
		if err := w.ask(m, wampRegister, procedure, wampRegistered); err != nil {
			return err
		}
	}
	return nil
}

// compete has two clients register the same procedure.
func (w *wampRouter) compete() error {
	callee, err := w.connectToNext()
	if err != nil {
		return err
	}
	defer callee.leave()
	rival, err := w.connectToNext()
	if err != nil {
		return err
	}
	defer rival.leave()

	if err := w.ask(callee, wampRegister, callee.name, wampRegistered); err != nil {
		return err
	}
	return w.blameBreak(w.ask(rival, wampRegister, callee.name, wampError), callee.isBroken.Load)
}
