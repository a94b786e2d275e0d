package broker

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// confiningPolicy confines every client. Its token is its identity.
type confiningPolicy struct{}

func (confiningPolicy) Admit(p Proof) (string, error) {
	if p.Claim == "" {
		return p.Token, errors.New("no claim")
	}
	return p.Token, nil
}

func (confiningPolicy) Readable(s *Sender) (subjects []string) {
	for id := s.FirstSession; s.HasSession(id); id++ {
		subjects = append(subjects, fmt.Sprint("session.", id))
	}
	return append(subjects, s.Name+".>")
}

func (confiningPolicy) CheckMessage(*Sender, string, []byte) error { return nil }
func (confiningPolicy) MayUsePairs(*Sender) bool                   { return true }
func (confiningPolicy) OwnsReply(s *Sender, reply string) bool     { return reply == s.Name+".reply" }
func (confiningPolicy) ObjectLog(*Sender, string) (string, error)  { return "values", nil }

func dialClient(t *testing.T, cfg ConnConfig) *Conn {
	t.Helper()
	cfg.Logger = quiet()
	c, err := Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestConfined_LimitsOfAnIdentity(t *testing.T) {
	s := start(t, ServerConfig{Listen: "127.0.0.1:0", Policy: confiningPolicy{}, maxConnections: 1})
	dialClient(t, ConnConfig{URLs: s.URL(), Token: "one", Claim: "a"})
	if c, err := Dial(t.Context(), ConnConfig{URLs: s.URL(), Token: "one", Claim: "b", Logger: quiet()}); err == nil {
		c.Close()
		t.Error("a connection above the limit was admitted")
	}
	dialClient(t, ConnConfig{URLs: s.URL(), Token: "another", Claim: "b"})

	acc, m := &account{}, queuedMessage{data: make([]byte, chunkSize-messageOverhead)}
	for range 2 * maxQueued / chunkSize {
		acc.push(m)
	}
	batch := acc.nextBatch(nil)
	acc.nextBatch(batch)
	if queued, first := acc.push(m); len(batch) != maxQueued/chunkSize || !queued || !first {
		t.Errorf("%d messages waited; the next: queued %v, first %v", len(batch), queued, first)
	}
}

func TestConfined_SessionsDoNotRunOut(t *testing.T) {
	s, up := start(t, ServerConfig{Listen: "127.0.0.1:0", Policy: confiningPolicy{}}), make(chan struct{}, 4)
	c := dialClient(t, ConnConfig{URLs: s.URL(), Token: "one", Claim: "a", OnUp: func() { up <- struct{}{} }})

	for used := map[uint64]bool{}; len(used) <= 2*SessionsPerClaim; {
		id, ok := c.NextSession()
		if !ok {
			<-up
			continue
		}
		stop, err := c.Subscribe(fmt.Sprint("session.", id), func([]byte) {})
		if err != nil || used[id] {
			t.Fatalf("session %d: %v; used before: %v", len(used), err, used[id])
		}
		stop()
		used[id] = true
	}
}

func TestConfined_NoticesReachOnlyTheSender(t *testing.T) {
	s := start(t, ServerConfig{Listen: "127.0.0.1:0", Policy: confiningPolicy{}})
	c, notices := dialClient(t, ConnConfig{URLs: s.URL(), Token: "one", Claim: "a"}), make(chan string, 2)
	_, err := c.Undelivered("a.", func(rest string) { notices <- rest })
	if err := errors.Join(err, c.PublishTracked("nobody", "a.foreign", nil), c.PublishTracked("nobody", "a.reply", nil)); err != nil {
		t.Fatal(err)
	}
	if got := <-notices; got != "reply" {
		t.Errorf("a notice for %q", got)
	}
}

func TestConfined_Objects(t *testing.T) {
	t.Parallel()
	s, direct := startStore(t, ServerConfig{Listen: "127.0.0.1:0", Tier: Memory, Logger: quiet(), Policy: confiningPolicy{}})
	if _, err := OpenLog(t.Context(), direct, LogConfig{Name: "values", Subject: "values", Memory: true}); err != nil {
		t.Fatal(err)
	}
	store := dialClient(t, ConnConfig{URLs: s.URL(), Token: "one", Claim: "a"}).Objects("values")

	for _, size := range []int{0, 1, chunkSize, 3*chunkSize + 1} {
		data := make([]byte, size)
		rand.Read(data)
		putErr := store.Put(t.Context(), "x", data)
		got, getErr := store.Get(t.Context(), "x")
		if err := errors.Join(putErr, getErr, store.Delete(t.Context(), "x")); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%d bytes: got %d, %v", size, len(got), err)
		}
		if _, err := store.Get(t.Context(), "x"); !errors.Is(err, ErrNoObject) {
			t.Errorf("after Delete: %v", err)
		}
	}
}

// securedPair starts two servers with TLS and a Policy. It returns the first when that knows the
// subscriptions of the second, and their TLS folder.
func securedPair(t *testing.T) (*Server, string) {
	routes, folder := testkit.FreeAddrs(t, 2), issue(t, t.TempDir(), "hub", 0, "127.0.0.1")
	var all []*Server
	for i, route := range routes {
		all = append(all, start(t, ServerConfig{
			Listen: "127.0.0.1:0", Token: "secret", TLS: folder, Policy: confiningPolicy{}, Cluster: &Cluster{Server: fmt.Sprint("s", i), Listen: route, Routes: routes},
		}))
	}
	if _, err := dialClient(t, ConnConfig{Server: all[1]}).Subscribe("marker", func([]byte) {}); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the first server knows the subscription", func() bool { return all[0].nats.GlobalAccount().Interest("marker") > 0 })
	return all[0], folder
}

// A node that has moved to another server is still known at the first, which must not forward too.
func TestConfined_OnlyItsOwnServerForwards(t *testing.T) {
	s, _ := securedPair(t)
	if n := s.nats.GlobalAccount().Interest(fromPrefix + "1.x"); n != 1 {
		t.Errorf("%d forwarders", n)
	}
}

func TestConfined_CannotPublishPastTheForwarder(t *testing.T) {
	s := start(t, ServerConfig{Listen: "127.0.0.1:0", Policy: confiningPolicy{}})
	cfg := ConnConfig{URLs: s.URL(), Token: "one", Claim: "a"}
	direct, namesake := &Conn{nc: dialClient(t, cfg).nc}, dialClient(t, cfg)

	for _, subject := range []string{"dg.default.view", "$JS.API.INFO", noticePrefix + "x", namesake.outgoing("x"), namesake.PairSubject(namesake.Life()), uploadPrefix + lifeToken(namesake.Life()) + "1"} {
		if err := direct.MayPublish(t.Context(), subject); !errors.Is(err, ErrDenied) {
			t.Errorf("%s: %v", subject, err)
		}
	}
}
