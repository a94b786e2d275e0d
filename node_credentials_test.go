package distgear_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/distgear/distgear"
)

// foreignNATS starts a server as others run it.
func foreignNATS(t *testing.T, config string) *server.Server {
	t.Helper()
	file := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	opts, err := server.ProcessConfigFile(file)
	if err != nil {
		t.Fatal(err)
	}
	opts.Host, opts.Port, opts.NoSigs, opts.NoLog = "127.0.0.1", server.RANDOM_PORT, true, true
	s, err := server.NewServer(opts)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(10 * time.Second) {
		t.Fatal("the server does not start")
	}
	return s
}

// A node whose user may not publish, or not subscribe, is told so at once.
func TestJoin_Permissions(t *testing.T) {
	s := foreignNATS(t, `authorization { users: [
		{ user: mute, password: hush, permissions: { publish: "other.>" } },
		{ user: deaf, password: hush, permissions: { subscribe: "other.>" } } ] }`)
	for user, want := range map[string]string{"mute": `Publish to "dg.`, "deaf": `Subscription to "`} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		_, err := distgear.Join(ctx, distgear.Config{Hub: "nats://" + user + ":hush@" + s.Addr().String(), Logger: slog.New(slog.DiscardHandler)})
		cancel()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want %q", user, err, want)
		}
	}
}

// A node hosts the hub on a NATS of others, and another one joins it there, with the creds file that its users have.
func TestJoin_CredentialsFile(t *testing.T) {
	operator, err := os.ReadFile("internal/broker/testdata/operator.conf")
	if err != nil {
		t.Fatal(err)
	}
	s := foreignNATS(t, string(operator))

	t.Setenv("DISTGEAR_CREDENTIALS", "internal/broker/testdata/user.creds")
	log := slog.New(slog.DiscardHandler)
	for _, cfg := range []distgear.Config{{Name: "n1", Serve: s.ClientURL(), Logger: log}, {Name: "n2", Hub: s.ClientURL(), Logger: log}} {
		n, err := distgear.Join(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			_ = n.Leave(ctx) // the test is over
		})
	}

	t.Setenv("DISTGEAR_CREDENTIALS", "away.creds")
	if _, err := distgear.Join(t.Context(), distgear.Config{Hub: s.ClientURL(), Logger: log}); err == nil || !strings.Contains(err.Error(), "away.creds") {
		t.Error(err)
	}
}

// At an address that takes connections and says nothing, Join ends with its context, and shows no password.
func TestJoin_SilentAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	var said bytes.Buffer
	began := time.Now()
	_, err = distgear.Join(ctx, distgear.Config{Hub: "nats://u:hush@" + l.Addr().String(), Logger: slog.New(slog.NewTextHandler(&said, nil))})
	if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took > time.Second {
		t.Errorf("after %v: %v", took, err)
	}
	if text := fmt.Sprint(err, &said); strings.Contains(text, "hush") {
		t.Errorf("the password is told: %s", text)
	}
}
