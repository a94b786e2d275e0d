package main

import (
	"encoding/json"
	"fmt"
	"slices"
)

const signalingConfig = "log_dir = .\nlog_name = ayame.log\nlog_level = info\nlisten_ipv4_address = 0.0.0.0\nlisten_port_number = 3000\n"

// signaling models Ayame, a signaling server for WebRTC: two peers meet in a room and exchange messages, a third is
// rejected, and the room ends for both when one of them has gone.
type signaling struct {
	*trial
	connectionIDs uniqueSet
}

func newSignaling(t *trial) model {
	s := &signaling{trial: t}
	return model{story: s.makeCall, spans: []span{s.holdCalls}}
}

// A call is a room, and the peers that the server has accepted for it.
type call struct {
	*signaling
	room  string
	peers []*member
}

func (c *call) isBroken() bool {
	return slices.ContainsFunc(c.peers, func(m *member) bool { return m.isBroken.Load() })
}

func (c *call) hangUp() {
	for _, m := range c.peers {
		m.leave()
	}
}

// register enters the room, which must be "empty", "occupied" or "full" as expected.
func (c *call) register(expected string) error {
	m, err := atNextCopy(c.trial, func(address string) (*member, error) {
		return c.joinBySocket(c.name("peer"), address+"/signaling", nil)
	})
	if err != nil {
		return err
	}
	frame, err := c.request(m, `{"type":"register","roomId":"`+c.room+`"}`, `"type"`)
	if err != nil {
		m.leave()
		return err
	}

	var response struct {
		Type, Reason, ConnectionID string
		IsExistClient              bool
	}
	json.Unmarshal([]byte(frame), &response) // a malformed response is not the expected one
	found := response.Reason
	if response.Type == "accept" {
		found = map[bool]string{false: "empty", true: "occupied"}[response.IsExistClient]
	}
	if found != expected {
		m.leave()
		return fmt.Errorf("%s should be %s, and a peer receives %q", c.room, expected, frame)
	}
	if found == "full" {
		m.leave()
		return nil
	}
	c.peers = append(c.peers, m)
	return c.connectionIDs.add("the connection ID", response.ConnectionID)
}

func (c *call) begin() error {
	for _, expected := range []string{"empty", "occupied"} {
		if err := c.register(expected); err != nil {
			return err
		}
	}
	return c.talk()
}

// talk sends a message in each direction, and checks that no third peer can enter.
func (c *call) talk() error {
	for i, speaker := range c.peers {
		offer := `{"type":"offer","sdp":"` + c.name("sdp") + `"}`
		if err := speaker.send(offer); err != nil {
			return err
		}
		if _, err := c.awaitFrame(c.peers[1-i], offer); err != nil {
			return err
		}
	}
	return c.register("full")
}

func (c *call) end() error {
	c.peers[0].leave()
	_, err := c.awaitFrame(c.peers[1], `"bye"`)
	return err
}

func (s *signaling) makeCall() error {
	c := &call{signaling: s, room: s.name("room")}
	defer c.hangUp()
	if err := c.begin(); err != nil {
		return s.blameBreak(err, c.isBroken)
	}
	return c.end()
}

// holdCalls begins calls whose peers are at all copies. After the fault each call works, or has ended for both peers.
func (s *signaling) holdCalls() (func() error, error) {
	var checks flow
	for range 2 {
		c := &call{signaling: s, room: s.name("room")}
		if err := c.begin(); err != nil {
			return nil, err
		}
		checks = append(checks, c.checkAfterFault)
	}
	return checks.run, nil
}

func (c *call) checkAfterFault() error {
	err := c.talk()
	if err == nil {
		err = c.end()
	} else if c.hasFault && c.await(c.isBroken) {
		err = nil
	}
	if err != nil {
		return err
	}

	for _, m := range c.peers {
		if !c.await(m.isBroken.Load) {
			return fmt.Errorf("%s stays connected after its peer has gone", m.name)
		}
	}
	return eventually(c.patience, func() error { return c.register("empty") })
}
