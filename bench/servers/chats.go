package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/sys/unix"
)

// joinBySocket returns a member that sends and receives the frames of a WebSocket.
func (t *trial) joinBySocket(name, target string, header http.Header) (*member, error) {
	dialer := websocket.Dialer{HandshakeTimeout: t.patience}
	conn, response, err := dialer.Dial("ws://"+target, header) //nolint:bodyclose // the dialer has read and closed it
	if err != nil && response != nil {
		return nil, fmt.Errorf("%s answers %s", target, response.Status)
	}
	if err != nil {
		return nil, t.classify(target, err)
	}

	m := &member{name: name, leave: func() { conn.Close() }}
	m.send = func(text string) error {
		conn.SetWriteDeadline(time.Now().Add(t.patience))
		if err := conn.WriteMessage(websocket.TextMessage, []byte(text)); err != nil {
			return t.classify(target, err)
		}
		return nil
	}
	m.sendClose = func() {
		conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(t.patience))
	}
	t.listen(m, func() (string, error) {
		_, frame, err := conn.ReadMessage()
		return string(frame), err
	})
	return m, nil
}

// newSocketChat models the chats of gorilla and melody. Their clients cannot see who else is connected.
func newSocketChat(t *trial) model {
	r := &room{trial: t, talk: 6, join: func(name, address string) (*member, error) {
		m, err := t.joinBySocket(name, address+"/ws", nil)
		if err != nil {
			return nil, err
		}

		// The server registers a client after the handshake, and before it reads from it.
		if err := m.send("hello " + name); err != nil {
			return nil, err
		}
		_, err = t.awaitLine(m, "hello "+name)
		return m, err
	}}
	return model{spans: []span{r.span}}
}

// newPostedChat models the chat of coder/websocket, which takes ten messages each second by POST.
func newPostedChat(t *trial) model {
	r := &room{trial: t, talk: 2, join: func(name, address string) (*member, error) {
		m, err := t.joinBySocket(name, address+"/subscribe", nil)
		if err != nil {
			return nil, err
		}
		m.send = func(text string) error {
			a, err := t.sendTo(address, "POST /publish", text)
			if err == nil && a.status != http.StatusAccepted {
				return a.unexpected()
			}
			return err
		}
		return m, nil
	}}
	return model{spans: []span{r.span}}
}

// lobbies models scribble.rs: lobbies and their players stay, players chat, and one that has gone is not counted.
// The clock of a game goes on.
type lobbies struct{ *trial }

func newLobbies(t *trial) model {
	l := lobbies{t}
	return model{story: l.keepLobby, spans: []span{l.chat, l.abandonGame}, pause: 50 * time.Millisecond}
}

// open makes a lobby, and returns its ID and the cookie of its first player.
func (l lobbies) open(isPublic bool) (id, cookie string, err error) {
	form := "language=english&score_calculation=chill&drawing_time=120&rounds=4&max_players=24&clients_per_ip_limit=24" +
		"&custom_words_per_turn=1&words_per_turn=3&username=owner&public=" + fmt.Sprint(isPublic)
	a, err := l.expect(http.StatusOK, "POST /v1/lobby", form)
	if err != nil {
		return "", "", err
	}
	for _, line := range a.header.Values("Set-Cookie") {
		if c, err := http.ParseSetCookie(line); err == nil && c.Name == "lobby-id" {
			return c.Value, a.cookie(), nil
		}
	}
	return "", "", a.unexpected()
}

func (l lobbies) keepLobby() error {
	id, cookie, err := l.open(false)
	if err != nil {
		return err
	}
	return l.watch("the lobby "+id, "with its owner", func() (string, error) {
		a, err := l.expect(http.StatusOK, "POST /v1/lobby/"+id+"/player", "", "Cookie", cookie)
		if a.cookie() != "" {
			return "without its owner", err
		}
		return "with its owner", err
	}).check()
}

func (l lobbies) chat() (func() error, error) {
	id, _, err := l.open(true)
	if err != nil {
		return nil, err
	}

	r := &room{trial: l.trial, talk: 1}
	r.join = func(name, address string) (*member, error) {
		a, err := l.expect(http.StatusOK, "POST /v1/lobby/"+id+"/player", "username="+url.QueryEscape(name))
		if err != nil {
			return nil, err
		}
		m, err := l.joinBySocket(name, address+"/v1/lobby/"+id+"/ws", http.Header{"Cookie": {a.cookie()}})
		if err != nil {
			return nil, err
		}

		sendFrame := m.send
		m.send = func(text string) error { return sendFrame(`{"type":"message","data":"` + text + `"}`) }
		_, err = l.awaitLine(m, `"type":"ready"`)
		return m, err
	}
	r.checkEmpty = func([]string) error { return l.checkEmpty(id) }
	return r.span()
}

// abandonGame starts a game, whose only player then leaves. The lobby's ticker must end it eight seconds later.
func (l lobbies) abandonGame() (func() error, error) {
	id, cookie, err := l.open(true)
	if err != nil {
		return nil, err
	}
	m, err := l.joinBySocket("owner", l.next()+"/v1/lobby/"+id+"/ws", http.Header{"Cookie": {cookie}})
	if err != nil {
		return nil, err
	}
	defer m.leave()
	if err := m.send(`{"type":"start"}`); err != nil {
		return nil, err
	}
	if _, err := l.awaitLine(m, `"type":"your-turn"`); err != nil {
		return nil, err
	}

	return func() error {
		return eventually(l.patience, func() error {
			lobby, err := l.find(id)
			if err == nil && lobby.State != "gameOver" {
				return fmt.Errorf("a game is %s long after its player has left", lobby.State)
			}
			return err
		})
	}, nil
}

func (l lobbies) checkEmpty(id string) error {
	lobby, err := l.find(id)
	if err == nil && lobby.PlayerCount > 0 {
		return fmt.Errorf("a lobby counts %d players after all have left", lobby.PlayerCount)
	}
	return err
}

type listedLobby struct {
	LobbyID, State string
	PlayerCount    int
}

// find returns a public lobby.
func (l lobbies) find(id string) (listedLobby, error) {
	var listed []listedLobby
	if err := l.expectJSON(&listed, http.StatusOK, "GET /v1/lobby", ""); err != nil {
		return listedLobby{}, err
	}
	for _, lobby := range listed {
		if lobby.LobbyID == id {
			return lobby, nil
		}
	}
	return listedLobby{}, fmt.Errorf("the lobby %s is not listed", id)
}

// newSSHChat models ssh-chat, with OpenSSH: users chat, newcomers get the history, and names become free again.
func newSSHChat(t *trial) model {
	connect := func(name, address string) (*member, error) {
		host, port, _ := net.SplitHostPort(address)
		cmd := exec.Command("ssh", "-tt", "-F", os.DevNull, "-i", filepath.Join(t.dir, sshKey), "-p", port,
			"-oBatchMode=yes", "-oIdentitiesOnly=yes", "-oIdentityAgent=none", "-oKexAlgorithms=curve25519-sha256",
			"-oStrictHostKeyChecking=no", "-oUserKnownHostsFile="+os.DevNull, "-oLogLevel=ERROR", name+"@"+host)
		cmd.Env = []string{"TERM=bot"} // no colours
		input, terminal, err := openTerminal()
		if err != nil {
			return nil, err
		}
		t.atEnd(func() { input.Close() })
		defer terminal.Close()

		cmd.Stdin = terminal
		m, err := t.startClient(name, cmd)
		if err != nil {
			return nil, err
		}

		m.send = func(text string) error {
			if _, err := io.WriteString(input, text+"\r"); err != nil {
				return t.classify("ssh", err)
			}
			return nil
		}
		_, err = t.awaitLine(m, " joined")
		return m, err
	}

	// The server takes three lines from a user in three seconds.
	r := &room{trial: t, talk: 1, replays: true}
	r.join = func(name, address string) (*member, error) {
		m, err := connect(name, address)
		if err == nil {
			_, err = t.awaitLine(m, name+" joined")
		}
		return m, err
	}
	r.checkEmpty = func(names []string) error {
		m, err := connect(names[0], t.next())
		if err != nil {
			return err
		}
		defer m.leave()
		if err := m.send("/names"); err != nil {
			return err
		}

		line, err := t.awaitLine(m, " connected: ")
		if err == nil && !strings.HasSuffix(strings.TrimSpace(line), " 1 connected: "+m.name) {
			return fmt.Errorf("after all have left, %s comes back and is told %q", m.name, line)
		}
		return err
	}
	return model{spans: []span{r.span}}
}

// openTerminal returns both ends of a new pseudo-terminal. ssh-chat refuses a client whose terminal has no size.
func openTerminal() (keyboard, terminal *os.File, err error) {
	if keyboard, err = os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		return nil, nil, err
	}

	fd := int(keyboard.Fd())
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	err = errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0), unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 500}))
	if err == nil {
		terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		keyboard.Close()
	}
	return keyboard, terminal, err
}
