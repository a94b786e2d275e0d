package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A room models any server that passes each member's messages to all others. In each step:
//
//  1. One member joins at each copy, and says a message, which the others must hear.
//  2. They talk on while the fault strikes. From now on their connections may break.
//  3. One more member joins at each copy. Each of the six that is still connected says a message to all.
//  4. Each connected member must have heard each speaker in order, with no gap and no repetition, and as far as
//     any other has. So a broadcast is not delivered to some alone.
//  5. All leave, and the server must then know that they have.
type room struct {
	*trial

	// join returns when the member is in the room, and will hear whatever is said.
	join func(name, address string) (*member, error)

	// checkEmpty returns an error while the server shows that it counts one of these members. May be nil.
	checkEmpty func(names []string) error

	talk    int  // the messages of each member during the fault; some servers limit their rate
	replays bool // new members hear the last messages

	reorders bool // the server sends each message from a goroutine of its own, so their order is not defined
}

// A member is a client with a connection that stays open.
type member struct {
	name  string
	send  func(text string) error
	leave func() // breaks the connection; may be called twice

	sendClose func() // begins the closing handshake of a WebSocket; nil for other members

	mayBreak bool // a fault has struck since it joined
	said     int
	isMute   bool // a message may be lost, so a further one could leave a gap
	isBroken atomic.Bool

	mu    sync.Mutex
	lines []string
	heard map[string][]int // the numbers of the messages of each speaker
}

var spoken = regexp.MustCompile(`say-(\w+)-(\d+)-end`)

// listen records what read returns, until it fails. The end of the step waits for that.
func (t *trial) listen(m *member, read func() (string, error)) {
	m.heard = map[string][]int{}
	done := make(chan struct{})
	t.atEnd(func() {
		m.leave()
		<-done
	})

	go func() {
		defer close(done)
		defer m.isBroken.Store(true)
		for {
			text, err := read()
			if err != nil {
				return
			}

			m.mu.Lock()
			m.lines = append(m.lines, text)
			for _, match := range spoken.FindAllStringSubmatch(text, -1) {
				number, _ := strconv.Atoi(match[2])
				m.heard[match[1]] = append(m.heard[match[1]], number)
				t.answered.Add(1)
			}
			m.mu.Unlock()
		}
	}()
}

// startClient runs a usual client as a member, whose connection counts as broken when the client exits.
func (t *trial) startClient(name string, cmd *exec.Cmd) (*member, error) {
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr, cmd.SysProcAttr = cmd.Stdout, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	m, lines := &member{name: name, leave: func() { cmd.Process.Kill() }}, bufio.NewScanner(output)
	t.listen(m, func() (string, error) {
		if lines.Scan() {
			return lines.Text(), nil
		}
		cmd.Wait()
		return "", io.EOF
	})
	return m, nil
}

// awaitLine returns the first line or frame that a member receives with the text in it.
func (t *trial) awaitLine(m *member, text string) (line string, err error) {
	err = eventually(t.patience, func() error {
		wasBroken := m.isBroken.Load()
		m.mu.Lock()
		defer m.mu.Unlock()

		if i := slices.IndexFunc(m.lines, func(l string) bool { return strings.Contains(l, text) }); i >= 0 {
			line = m.lines[i]
			return nil
		}
		last := m.lines[max(0, len(m.lines)-2):]
		if wasBroken {
			return fmt.Errorf("the connection of %s broke %w, after %.200q", m.name, errFinal, last)
		}
		return fmt.Errorf("%s does not receive %q, after %.200q", m.name, text, last)
	})
	return line, err
}

// awaitFrame is like awaitLine for a story, in which a fault may break the connection.
func (t *trial) awaitFrame(m *member, text string) (string, error) {
	frame, err := t.awaitLine(m, text)
	if errors.Is(err, errFinal) {
		return "", fmt.Errorf("%s waits for %q: %w", m.name, text, errBroken)
	}
	if err == nil {
		t.answered.Add(1)
	}
	return frame, err
}

// request sends a frame, and returns the first frame that the member has received with the text in it.
func (t *trial) request(m *member, frame, text string) (string, error) {
	if err := m.send(frame); err != nil {
		return "", err
	}
	return t.awaitFrame(m, text)
}

func (m *member) heardFrom(speaker *member) []int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.heard[speaker.name])
}

func (m *member) hasReceived(text string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.lines, func(line string) bool { return strings.Contains(line, text) })
}

func (m *member) isExcused() bool { return m.mayBreak && m.isBroken.Load() }

// say sends the member's next message, unless a fault has silenced the member.
func (m *member) say() error {
	if m.isMute || m.isExcused() {
		m.isMute = true
		return nil
	}

	m.said++
	err := m.send(fmt.Sprintf("say-%s-%d-end", m.name, m.said))
	if errors.Is(err, errBroken) && m.mayBreak {
		m.isMute = true
		return nil
	}
	return err
}

func (r *room) span() (func() error, error) {
	old, err := r.joinAtEachCopy()
	if err != nil {
		return nil, err
	}
	if err := r.converse(old); err != nil {
		return nil, err
	}

	for _, m := range old {
		m.mayBreak = r.hasFault
	}
	awaitTalk := sync.OnceValue(func() error {
		return worst(atOnce(len(old), func(i int) error {
			for n := range r.talk {
				time.Sleep(time.Duration(n*n) * 3 * time.Millisecond)
				if err := old[i].say(); err != nil {
					return err
				}
			}
			return nil
		}))
	})
	go awaitTalk()
	r.atEnd(func() { awaitTalk() })

	return flow{awaitTalk, func() error { return r.checkAfterFault(old) }}.run, nil
}

func (r *room) checkAfterFault(old []*member) error {
	newcomers, err := r.joinAtEachCopy()
	if err != nil {
		return err
	}
	all := slices.Concat(old, newcomers)
	if err := r.converse(all); err != nil {
		return err
	}

	var names []string
	for _, speaker := range all {
		listeners := all
		if slices.Contains(old, speaker) && !r.replays {
			listeners = old
		}
		if err := r.checkHeard(speaker, listeners); err != nil {
			return err
		}
		names = append(names, speaker.name)
	}

	for _, m := range all {
		if m.isBroken.Load() {
			r.broken.Add(1)
		}
		m.leave()
	}
	if r.checkEmpty == nil {
		return nil
	}
	return eventually(r.patience, func() error { return r.checkEmpty(names) })
}

func (r *room) joinAtEachCopy() (members []*member, err error) {
	for i, address := range r.addresses {
		m, err := r.join(r.name(fmt.Sprintf("at%du", i)), address)
		if err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	return members, nil
}

// converse has all members say a message at once, and waits until the others have heard it.
func (r *room) converse(members []*member) error {
	if err := worst(atOnce(len(members), func(i int) error { return members[i].say() })); err != nil {
		return err
	}
	for _, speaker := range members {
		for _, listener := range members {
			err := r.awaitMessage(listener, speaker, speaker.said, func() bool { return speaker.isMute || speaker.isExcused() })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitMessage waits until the listener has heard the speaker's message with that number, or mayBeLost reports true.
func (r *room) awaitMessage(listener, speaker *member, number int, mayBeLost func() bool) error {
	return eventually(r.patience, func() error {
		heard := listener.heardFrom(speaker)
		switch {
		case listener == speaker, slices.Contains(heard, number), listener.isExcused(), mayBeLost():
			return nil
		case listener.isBroken.Load():
			return fmt.Errorf("the connection of %s broke %w", listener.name, errFinal)
		}
		return fmt.Errorf("%s does not hear message %d of %s, only %v", listener.name, number, speaker.name, heard)
	})
}

// checkHeard demands that the listeners have all messages of the speaker that one of them has.
func (r *room) checkHeard(speaker *member, listeners []*member) error {
	listeners = slices.DeleteFunc(slices.Clone(listeners), func(m *member) bool { return m == speaker })
	last := 1
	for _, listener := range listeners {
		last = slices.Max(append(listener.heardFrom(speaker), last))
	}

	for _, listener := range listeners {
		for number := 1; number <= last; number++ {
			if err := r.awaitMessage(listener, speaker, number, func() bool { return false }); err != nil {
				return err
			}
		}
		if heard := listener.heardFrom(speaker); !r.isPossible(heard) {
			return fmt.Errorf("%s hears the messages of %s as %v", listener.name, speaker.name, heard)
		}
	}
	return nil
}

// isPossible reports whether a connection may have delivered a speaker's messages so far in this order.
func (r *room) isPossible(heard []int) bool {
	if r.reorders {
		return len(slices.Compact(slices.Sorted(slices.Values(heard)))) == len(heard)
	}
	for i, number := range heard {
		if number != i+1 {
			return false
		}
	}
	return true
}
