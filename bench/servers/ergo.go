package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ergoConfig has no limits on rates, since all clients have one address. The operator's password is "secret".
const ergoConfig = `
network: {name: Judged}
server:
  name: irc.test
  listeners: {":6667": {}}
  casemapping: ascii
  max-sendq: 1M
  ip-limits: {count: true, max-concurrent-connections: 64, cidr-len-ipv4: 32, cidr-len-ipv6: 64}
channels: {default-modes: +nt}
oper-classes: {moderator: {title: Moderator, capabilities: [ban]}}
opers: {admin: {class: moderator, password: "$2a$04$Lyt.Wf8F3NTDEq9oNBcMO.7vziLAKktsxkRSZL019dNztFi7Do9yi"}}
logging: [{method: stderr, type: "* -userinput -useroutput", level: warn}]
limits: {nicklen: 32, identlen: 20, channellen: 64, awaylen: 390, kicklen: 390, topiclen: 390, whowas-entries: 2000}
history: {enabled: true, channel-length: 256, client-length: 16, chathistory-maxmessages: 100}
allow-environment-overrides: true
`

func ergoKind() kind {
	return kind{newModel: newIRC, launch: launch{
		port: 6667, args: []string{"run"}, greeting: "CAP LS\r\n",
		env: []string{"ERGO__DATASTORE__PATH=ircd{copy}.db"}, // only one process may open such a file
		prepare: func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "ircd.yaml"), []byte(ergoConfig), 0o644)
		},
	}}
}

// irc models Ergo: users chat in a channel, their nicknames become free again, WHOWAS remembers them, and bans
// hold for their time. Accounts are not used, since they are in each copy's own file.
type irc struct{ *trial }

func newIRC(t *trial) model {
	c := irc{t}
	return model{story: c.changeNick, spans: []span{c.chat, c.ban}, pause: 50 * time.Millisecond}
}

func ircGreeting(nick string) string { return "NICK " + nick + "\r\nUSER judge 0 * :Judge\r\n" }

// ask connects with the nickname, sends the commands, and returns all lines that come before their end.
func (c irc) ask(nick string, commands ...string) (lines []string, err error) {
	address := c.next()
	what := fmt.Sprintf("%q at %s", commands, address)
	conn, err := net.DialTimeout("tcp", address, c.patience)
	if err != nil {
		return nil, c.classify(what, err)
	}
	defer conn.Close()

	conn.SetDeadline(time.Now().Add(c.patience))
	io.WriteString(conn, ircGreeting(nick)+strings.Join(commands, "\r\n")+"\r\nPING :the-end\r\n")
	for reader := bufio.NewReader(conn); ; {
		line, err := reader.ReadString('\n')
		switch {
		case err != nil:
			return nil, c.classify(what, fmt.Errorf("%w, after %q", err, lines[max(0, len(lines)-1):]))
		case strings.Contains(line, " 433 "):
			return nil, fmt.Errorf("the nickname %s is in use", nick)
		case strings.Contains(line, " PONG "):
			c.answered.Add(1)
			return lines, nil
		}
		lines = append(lines, strings.TrimSpace(line))
	}
}

// findLine returns the first line with the text in it, or "".
func findLine(lines []string, text string) string {
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, text) }); i >= 0 {
		return lines[i]
	}
	return ""
}

func (c irc) changeNick() error {
	former := c.name("former")
	if _, err := c.ask(former, "NICK "+c.name("later")); err != nil {
		return err
	}
	return c.watch("the former nickname "+former, "remembered", func() (string, error) {
		lines, err := c.ask(c.name("asker"), "WHOWAS "+former)
		if findLine(lines, " 314 ") == "" {
			return "forgotten", err
		}
		return "remembered", err
	}).check()
}

func (c irc) chat() (func() error, error) {
	channel := c.name("#room")
	r := &room{trial: c.trial, talk: 4}
	r.join = func(name, address string) (*member, error) { return c.join(channel, name, address) }
	r.checkEmpty = func(names []string) error {
		lines, err := c.ask(names[0], "JOIN "+channel, "ISON "+strings.Join(names[1:], " "))
		if err != nil {
			return err
		}

		// The first user of a channel is its operator.
		if users := findLine(lines, " 353 "); !strings.HasSuffix(strings.Replace(users, " :", " ", 1), channel+" @"+names[0]) {
			return fmt.Errorf("after all have left, %s comes back and is told %q", names[0], users)
		}
		if online := findLine(lines, " 303 "); !strings.HasSuffix(online, " :") {
			return fmt.Errorf("after all have left, ISON answers %q", online)
		}
		return nil
	}
	return r.span()
}

func (c irc) join(channel, name, address string) (*member, error) {
	conn, err := net.DialTimeout("tcp", address, c.patience)
	if err != nil {
		return nil, c.classify(address, err)
	}
	write := func(lines string) error {
		conn.SetWriteDeadline(time.Now().Add(c.patience))
		if _, err := io.WriteString(conn, lines+"\r\n"); err != nil {
			return c.classify(address, err)
		}
		return nil
	}

	m, reader := &member{name: name, leave: func() { conn.Close() }}, bufio.NewReader(conn)
	m.send = func(text string) error { return write("PRIVMSG " + channel + " :" + text) }
	c.listen(m, func() (string, error) {
		line, err := reader.ReadString('\n')
		if token, ok := strings.CutPrefix(line, "PING "); ok && err == nil {
			err = write("PONG " + strings.TrimSpace(token))
		}
		return line, err
	})
	if err := write(ircGreeting(name) + "JOIN " + channel); err != nil {
		return nil, err
	}
	_, err = c.awaitLine(m, " 366 ")
	return m, err
}

// ban sets one ban that outlasts the step, and one that a timer removes.
func (c irc) ban() (func() error, error) {
	const login = "OPER admin secret"
	long, short := c.name("long")+"!*@*", c.name("short")+"!*@*"
	isListed := func(mask string) (bool, error) {
		lines, err := c.ask(c.name("admin"), login, "KLINE LIST")
		return findLine(lines, mask) != "", err
	}

	brief := expiry{what: "the ban of " + short, lifetime: 4 * time.Second, since: time.Now()}
	brief.exists = func() (bool, error) { return isListed(short) }
	_, err := c.ask(c.name("admin"), login, "KLINE 1h "+long, fmt.Sprint("KLINE ", brief.lifetime, " ", short))
	brief.until = time.Now()

	return func() error {
		if listed, err := isListed(long); err != nil {
			return err
		} else if !listed {
			return fmt.Errorf("the ban of %s is lost", long)
		}
		return c.awaitExpiry(brief)
	}, err
}
