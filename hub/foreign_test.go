package hub_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

// notes is a log that a test reads.
type notes struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (n *notes) Write(p []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.b.Write(p)
}

func (n *notes) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.b.String()
}

// A user whose permissions are those that the message of a refusal asks for can do all that a hub does; where one
// lacks the hub does not start, and names the subject. Nothing that is said has the password in it.
func TestForeignNATS_Permissions(t *testing.T) {
	t.Parallel()
	const all, inbox = `"dg.>", "$JS.API.>", "$JS.ACK.>", "$JS.FC.>", "$O.>"`, `"dg.>", "_INBOX.>"`
	for _, c := range []struct{ publish, subscribe, want string }{
		{all, inbox, ""},
		{`"dg.>"`, inbox, `Publish to "$JS.API.`},
		{all, `"_INBOX.>"`, `Subscription to "dg.`},
		{all, `"dg.>"`, `Subscription to "_INBOX.`},
		{`"$JS.API.>"`, inbox, `Publish to "dg.`},
	} {
		t.Run(c.want, func(t *testing.T) {
			s := testnats.Start(t, fmt.Sprintf(`jetstream { store_dir: %q }, authorization { users: [ { user: u, password: hush, permissions: { publish: [ %s ], subscribe: [ %s ] } } ] }`,
				t.TempDir(), c.publish, c.subscribe))
			said := &notes{}
			h, err := hub.Start(within(t), hub.Config{URLs: "nats://u:hush@" + s.Addr().String(), TTL: testkit.TTL, Logger: slog.New(slog.NewTextHandler(said, nil))})
			if err == nil {
				defer h.Close()
			}
			switch {
			case c.want == "" && err != nil:
				t.Fatal(err)
			case c.want == "":
				_, add := counter(t, h.URL(), h.Prefix(), testkit.TTL)
				if n, err := add(); err != nil || n != 1 {
					t.Error(n, err)
				}
			case !errors.Is(err, broker.ErrDenied) || !strings.Contains(err.Error(), c.want):
				t.Errorf("%v, want %q", err, c.want)
			}
			if text := fmt.Sprint(err, said); strings.Contains(text, "hush") {
				t.Errorf("the password is told: %s", text)
			}
		})
	}
}

// What cannot be right is refused at once, by name.
func TestStart_Settings(t *testing.T) {
	peers := []string{"h1:6222", "h2:6222", "h3:6222"}
	for _, c := range []struct {
		cfg  hub.Config
		want string
	}{
		{hub.Config{Listen: "::1:4222"}, "brackets"},
		{hub.Config{Listen: "127.0.0.1:99999"}, "port up to 65535"},
		{hub.Config{Listen: "127.0.0.1"}, "want host:port"},
		{hub.Config{URLs: "nats://::1:4222"}, "brackets"},
		{hub.Config{URLs: "nats://u:hush@h:99999"}, "not a port"},
		{hub.Config{Token: "a\x00b"}, "control character"},
		{hub.Config{Token: strings.Repeat("x", 5000)}, "5000 bytes"},
		{hub.Config{Credentials: "user.creds"}, "wants a Token"},
		{hub.Config{Name: "h1", Route: "h1:6222", Peers: []string{"h1:6222", "h2", "h3:6222"}}, `"h2"`},
		{hub.Config{Name: "h1", Route: "h1:6222", Peers: []string{"h1:6222", "nats://h2:6222", "h3:6222"}}, "of the Peers"},
		{hub.Config{Name: "h1", Route: ":6222", Listen: "127.0.0.1:0", Peers: peers}, "without a token"},
	} {
		h, err := hub.Start(t.Context(), c.cfg)
		if err == nil {
			h.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
}
