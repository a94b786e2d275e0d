package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"
)

// A grpcStream is a member that receives the messages of a streaming method.
type grpcStream struct {
	*member
	requests *io.PipeWriter
}

// openStream calls a streaming method on a connection of its own. The member records each message as decode returns
// it, and hangs up if decode fails.
func (t *trial) openStream(name, address, method string, header http.Header, decode func(protoMessage) (string, error)) (*grpcStream, error) {
	ctx, cancel := context.WithTimeout(context.Background(), t.patience)
	defer cancel()
	conn, err := t.grpc[0].NewClientConn(ctx, "http", address)
	if err != nil {
		return nil, t.classify(address, err)
	}
	body, requests := io.Pipe()
	s := &grpcStream{&member{name: name}, requests}
	s.leave = func() {
		conn.Close()
		body.Close()
	}

	r, err := newGRPCRequest(context.Background(), address, method, body)
	if err != nil {
		s.leave()
		return nil, err
	}
	maps.Copy(r.Header, header)

	// The server may send the response's header only with its first message.
	var responses io.Reader
	receive := func() (string, error) {
		if responses == nil {
			response, err := conn.RoundTrip(r) //nolint:bodyclose // leave closes the connection
			if err != nil {
				return "", err
			}
			responses = response.Body
		}
		var prefix [grpcPrefixSize]byte
		if _, err := io.ReadFull(responses, prefix[:]); err != nil {
			return "", err
		}
		message := make(protoMessage, binary.BigEndian.Uint32(prefix[1:]))
		if _, err := io.ReadFull(responses, message); err != nil {
			return "", err
		}
		return decode(message)
	}
	t.listen(s.member, func() (string, error) {
		text, err := receive()
		if err != nil {
			s.leave()
		}
		return text, err
	})
	return s, nil
}

func (s *grpcStream) write(request ...protoMessage) error {
	if _, err := s.requests.Write(frameGRPC(request...)); err != nil {
		return fmt.Errorf("the stream of %s: %w: %w", s.name, errBroken, err)
	}
	return nil
}

// greetUntilHeard repeats a greeting until the member receives it, for servers that do not confirm a subscription.
func (t *trial) greetUntilHeard(m *member) error {
	hello := "hello-" + m.name + "-end"
	var sent time.Time
	var failure error
	isOver := t.await(func() bool {
		if m.hasReceived(hello) || m.isBroken.Load() {
			return true
		}
		if time.Since(sent) > 100*time.Millisecond {
			failure = m.send(hello)
			sent = time.Now()
		}
		return failure != nil
	})
	switch {
	case !isOver:
		return fmt.Errorf("%s does not hear its own greeting within %v", m.name, t.patience)
	case failure != nil:
		return failure
	}
	_, err := t.awaitFrame(m, hello)
	return err
}

// topics models vardius/pubsub: a message that is published at any copy reaches the topic's subscriber, once and in
// order. A topic has one subscriber and one message under way, since even one process panics if two messages are
// queued for a subscriber that has gone.
type topics struct{ *trial }

func newTopics(t *trial) model {
	p := topics{t}
	return model{story: p.subscribeBriefly, spans: []span{p.subscribeAcrossFault}}
}

func (p topics) subscribe(address string) (*member, error) {
	topic := p.name("topic")
	s, err := p.openStream(topic, address, "proto.PubSub/Subscribe", nil, func(m protoMessage) (string, error) { return m.text(1), nil })
	if err != nil {
		return nil, err
	}
	s.send = func(text string) error {
		_, err := p.callGRPC("proto.PubSub/Publish", textField(1, topic), textField(2, text))
		return err
	}
	if err := s.write(textField(1, topic)); err != nil {
		return nil, err
	}
	s.requests.Close()
	return s.member, p.greetUntilHeard(s.member)
}

func (p topics) deliver(m *member) error {
	m.said++
	text := fmt.Sprintf("say-%s-%d-end", m.name, m.said)
	if _, err := p.request(m, text, text); err != nil {
		return err
	}
	if heard := m.heardFrom(m); len(heard) != m.said {
		return fmt.Errorf("%s receives its %d messages as %v", m.name, m.said, heard)
	}
	return nil
}

// finish delivers two messages and leaves. The server ends a subscription only when it fails to send a further one.
func (p topics) finish(m *member) error {
	deliver := func() error { return p.deliver(m) }
	err := flow{deliver, deliver}.run()
	m.leave()
	if err != nil {
		return err
	}
	return m.send("bye")
}

func (p topics) subscribeBriefly() error {
	m, err := atNextCopy(p.trial, p.subscribe)
	if err != nil {
		return err
	}
	return p.finish(m)
}

func (p topics) subscribeAcrossFault() (func() error, error) {
	var checks flow
	for _, address := range p.addresses {
		m, err := p.subscribe(address)
		if err != nil {
			return nil, err
		}
		checks = append(checks, func() error {
			err := p.finish(m)
			if errors.Is(err, errBroken) && p.hasFault {
				p.broken.Add(1)
				return nil
			}
			return err
		})
	}
	return append(checks, p.subscribeBriefly).run, nil
}

// streamedChat models grpc-chat: a token is new and lasts until its logout, and members hear each other.
type streamedChat struct {
	*trial
	tokens uniqueSet
}

func newStreamedChat(t *trial) model {
	c := &streamedChat{trial: t}
	r := &room{trial: t, talk: 6, join: c.join}
	story := func() error {
		logOut, err := c.beginSession()
		if err != nil {
			return err
		}
		return logOut()
	}
	return model{story: story, spans: []span{c.beginSession, r.span}, pause: 50 * time.Millisecond}
}

func (c *streamedChat) logIn(name string) (token string, err error) {
	response, err := c.callGRPC("chat.Chat/Login", textField(2, name))
	if err != nil {
		return "", err
	}
	return response.text(1), c.tokens.add("the token", response.text(1))
}

func (c *streamedChat) beginSession() (end func() error, err error) {
	token, err := c.logIn(c.name("visitor"))
	return func() error {
		if _, err := c.callGRPC("chat.Chat/Logout", textField(1, token)); err != nil {
			return err
		}
		_, err := c.callGRPC("chat.Chat/Logout", textField(1, token))
		switch {
		case err == nil:
			return fmt.Errorf("the token %s logs out twice", token)
		case errors.Is(err, grpcNotFound):
			return nil
		}
		return err
	}, err
}

func (c *streamedChat) join(name, address string) (*member, error) {
	const messageEvent, shutdownEvent = 4, 5
	token, err := c.logIn(name)
	if err != nil {
		return nil, err
	}
	s, err := c.openStream(name, address, "chat.Chat/Stream", http.Header{"X-Chat-Token": {token}}, func(event protoMessage) (string, error) {
		if event.field(shutdownEvent) != nil {
			return "", io.EOF // the application's own client hangs up too
		}
		return event.field(messageEvent).text(2), nil
	})
	if err != nil {
		return nil, err
	}
	s.send = func(text string) error { return s.write(textField(2, text)) }
	return s.member, c.greetUntilHeard(s.member)
}
