package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

// A node whose user may not publish, or not subscribe, is told so at once.
func TestJoin_Permissions(t *testing.T) {
	s := testnats.Start(t, `authorization { users: [
		{ user: mute, password: hush, permissions: { publish: "other.>" } },
		{ user: deaf, password: hush, permissions: { subscribe: "other.>" } } ] }`)
	for user, want := range map[string]string{"mute": `Publish to "dg.`, "deaf": `Subscription to "`} {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		_, err := distgear.Join(ctx, distgear.Config{Hub: "nats://" + user + ":hush@" + s.Addr().String(), Logger: slog.New(slog.DiscardHandler)})
		cancel()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want %q", user, err, want)
		}
	}
}

// A node hosts the hub on a NATS of others, and another one joins it there, with the creds file that its users have.
func TestJoin_CredentialsFile(t *testing.T) {
	operator, err := os.ReadFile("../../../net/broker/testdata/operator.conf")
	if err != nil {
		t.Fatal(err)
	}
	s := testnats.Start(t, string(operator))

	t.Setenv("DISTGEAR_CREDENTIALS", "../../../net/broker/testdata/user.creds")
	log := slog.New(slog.DiscardHandler)
	for _, cfg := range []distgear.Config{{Name: "n1", Serve: s.ClientURL(), Logger: log}, {Name: "n2", Hub: s.ClientURL(), Logger: log}} {
		testcluster.Join(t, cfg)
	}

	t.Setenv("DISTGEAR_CREDENTIALS", "away.creds")
	if _, err := distgear.Join(t.Context(), distgear.Config{Hub: s.ClientURL(), Logger: log}); err == nil || !strings.Contains(err.Error(), "away.creds") {
		t.Error(err)
	}
}

// At an address that takes connections and says nothing, Join ends with its context, and shows no password.
func TestJoin_SilentAddress(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		address, stop := network.Listen("127.0.0.1:0", func() (net.Conn, error) {
			silent, _ := net.Pipe()
			return silent, nil
		})
		defer stop()

		const timeout = 50 * time.Millisecond
		ctx, cancel := context.WithTimeout(network.Context(), timeout)
		defer cancel()
		var said bytes.Buffer
		began := time.Now()
		_, err := distgear.Join(ctx, distgear.Config{Hub: "nats://u:hush@" + address, Logger: slog.New(slog.NewTextHandler(&said, nil))})

		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != timeout || !says(err, "says nothing") {
			t.Errorf("after %v: %v", took, err)
		}
		if text := fmt.Sprint(err, &said); strings.Contains(text, "hush") {
			t.Errorf("the password is told: %s", text)
		}
	})
}
