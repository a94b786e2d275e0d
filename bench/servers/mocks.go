package main

import (
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	// mockPort serves the mocks. The kind's port is that of the administration.
	mockPort = "24680"

	statusNoMock = 666
)

// mocks models Smocker: a registered mock responds at every copy, as often as it allows, and the history of its
// session has each call once.
type mocks struct {
	*trial
	session  string // each step has its own, since a call takes time for each mock of the latest session
	sessions uniqueSet
}

func newMocks(t *trial) model {
	m := &mocks{trial: t}
	return model{story: m.registerAndCall, spans: []span{m.useUpAcrossFault}, pause: 20 * time.Millisecond}
}

func (m *mocks) register(times int) (path string, err error) {
	path = m.name("/mock")
	mock := fmt.Sprintf(`[{"request":{"method":"POST","path":%q},"context":{"times":%d},"response":{"status":200,"body":%[1]q}}]`, path, times)
	_, err = m.expect(http.StatusOK, "POST /mocks", mock, "Content-Type", jsonType)
	return path, err
}

func (m *mocks) call(path string, status int) error {
	a, err := atNextCopy(m.trial, func(address string) (answer, error) {
		host, _, _ := net.SplitHostPort(address)
		return m.sendTo(net.JoinHostPort(host, mockPort), "POST "+path, "")
	})
	if err == nil && (a.status != status || status == http.StatusOK && a.body != path) {
		return a.unexpected()
	}
	return err
}

func (m *mocks) registerAndCall() error {
	path, err := m.register(0)
	if err != nil {
		return err
	}

	request := "GET /history?session=" + m.session + "&filter=" + path + "$"
	c := m.watch("the number of calls of "+path, "0", func() (string, error) {
		var history []struct{}
		err := m.expectJSON(&history, http.StatusOK, request, "")
		return strconv.Itoa(len(history)), err
	})
	return c.change("1", func() error { return m.call(path, http.StatusOK) })
}

func (m *mocks) awaitMockPorts() error {
	for _, address := range m.addresses {
		conn, err := m.dialPort(address, mockPort)
		if err != nil {
			return err
		}
		conn.Close()
	}
	return nil
}

// useUpAcrossFault begins a session with a mock that responds twice: before the fault, and after it.
func (m *mocks) useUpAcrossFault() (func() error, error) {
	var session struct{ ID string }
	if err := m.expectJSON(&session, http.StatusOK, "POST /sessions", ""); err != nil {
		return nil, err
	}
	m.session = session.ID
	if err := m.sessions.add("the session", session.ID); err != nil {
		return nil, err
	}
	path, err := m.register(2)
	if err != nil {
		return nil, err
	}

	call := func(status int) func() error { return func() error { return m.call(path, status) } }
	use := flow{m.awaitMockPorts, call(http.StatusOK)}
	return flow{use.run, call(statusNoMock)}.run, use.run()
}
