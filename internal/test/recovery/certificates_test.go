//go:build unix

package recovery

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// newSecuredCluster returns a running cluster with data. Its hubs and its clients have the folders of certs.
func newSecuredCluster(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	c.useTLS()
	c.fill()
	return c
}

func (c *cluster) useTLS() {
	c.run("certs", "certs", "--hub", "127.0.0.1", "--node", "client")
	c.hubTLS, c.clientTLS = c.path("certs", "hub"), c.path("certs", "client")
}

// awaitCertificateFindings waits until doctor's findings and notes about certificates begin as wanted.
func (c *cluster) awaitCertificateFindings(want ...string) {
	c.t.Helper()
	var previous []string
	testkit.Eventually(c.t, "doctor says of certificates: "+strings.Join(want, "; "), func() bool {
		health, err := c.doctor()
		var got []string
		for _, f := range slices.Concat(health.Findings, health.Notes) {
			if f.Code == "certificate" {
				got = append(got, f.What)
			}
		}
		if !slices.Equal(got, previous) {
			previous = got
			c.t.Logf("doctor: %q", got)
		}
		return err == nil && slices.EqualFunc(got, want, strings.HasPrefix)
	})
}

// expire replaces all certificates by ones that expire at once, and waits until they have.
func (c *cluster) expire() {
	c.t.Helper()
	c.run("certs", "certs", "--renew", "--valid", "1s")
	testkit.Eventually(c.t, "the clients' certificate has expired", func() bool {
		_, err := c.try("ready", "--gateway", c.hubs[0].gateway())
		return err != nil && strings.Contains(err.Error(), "expired")
	})

	// A validity ends at a whole second, so the hubs' certificate may last one longer.
	ofHubs, err := certs.Open(c.hubTLS, slog.New(slog.DiscardHandler))
	must.OK(c.t, err)
	testkit.Eventually(c.t, "the hubs' certificate has expired", func() bool { return time.Now().After(ofHubs.Certificate().NotAfter) })
}

func TestRecover_ExpiredCertificateWhileHubsRun(t *testing.T) {
	sample(t)
	c := newSecuredCluster(t, 3)
	c.expire()

	c.run("certs", "certs", "--renew")
	c.awaitReady(c.hubs...)
	c.judge()
}

func TestRecover_ExpiredCertificateWhileHubsAreDown(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newSecuredCluster(t, 3)
		c.expire()
		c.end(stop, c.hubs...)
		c.hubs[0].expectRefusal("distgear certs --renew")

		c.run("certs", "certs", "--renew")
		c.startIn(o)
		c.judge()
	})
}

// Doctor names the hubs, a node and a gateway before their certificates end, and stops after the renewal.
func TestRecover_CertificatesAreRenewedInTime(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.run("certs", "certs", "--hub", "127.0.0.1", "--node", "client", "--valid", "5m")
	c.hubTLS, c.clientTLS = c.path("certs", "hub"), c.path("certs", "client")
	must.OK(t, os.CopyFS(c.path("trust"), os.DirFS(c.clientTLS)))
	must.OK(t, os.Remove(c.path("trust", "tls.crt")))
	must.OK(t, os.Remove(c.path("trust", "tls.key")))
	c.fill()

	quiet := slog.New(slog.DiscardHandler)
	join := func(cfg distgear.Config) *distgear.Node {
		cfg.Hub, cfg.Token, cfg.Logger = c.urls(), token, quiet
		n, err := distgear.Join(t.Context(), cfg)
		must.OK(t, err)
		t.Cleanup(func() {
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			_ = n.Leave(ended) // the hub has been killed by now
		})
		return n
	}
	join(distgear.Config{Name: "app", TLS: c.clientTLS})
	web, err := gateway.Listen(join(distgear.Config{Name: "web", TLS: c.path("trust")}), "127.0.0.1:0", gateway.Config{TLS: c.hubTLS, Logger: quiet})
	must.OK(t, err)
	defer web.Close()
	c.awaitCertificateFindings("h1: its TLS certificate expires", "node ", "node ")

	c.run("certs", "certs", "--renew")
	c.awaitCertificateFindings()
	c.judge()
}

func TestRecover_ChangeOfAuthority(t *testing.T) {
	sample(t)
	c := newSecuredCluster(t, 3)
	c.run("certs", "new", "--hub", "127.0.0.1", "--node", "client")

	read := func(elements ...string) []byte {
		data, err := os.ReadFile(c.path(elements...))
		must.OK(t, err)
		return data
	}
	replace := func(file string, contents func(folder string) []byte) {
		for _, folder := range []string{"hub", "client"} {
			must.OK(t, os.WriteFile(c.path("certs", folder, file), contents(folder), 0o600))
		}
	}
	takeNew := func(files ...string) {
		for _, file := range files {
			replace(file, func(folder string) []byte { return read("new", folder, file) })
		}
		c.awaitReady(c.hubs...)
		c.store()
	}

	replace("ca.crt", func(folder string) []byte {
		return append(read("certs", folder, "ca.crt"), read("new", folder, "ca.crt")...)
	})
	c.store()
	takeNew("tls.crt", "tls.key")
	takeNew("ca.crt")

	// Only a new connection between hubs shows that they trust each other.
	c.end(stop, c.hubs[2])
	c.startIn(together)
	c.judge()
}

func TestRecover_TurningTLSOn(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 3)
	c.useTLS()
	for _, h := range c.hubs {
		h.flags = []string{"--tls-optional"}
	}
	c.end(stop, c.hubs[0])
	c.end(stop, c.hubs[1])
	c.hubs[1].start()
	c.hubs[0].start()
	c.end(stop, c.hubs[2])
	c.startIn(together)

	tls := c.clientTLS
	c.clientTLS = ""
	c.store()
	c.clientTLS = tls

	for _, h := range c.hubs {
		h.flags = nil
		c.end(stop, h)
		c.startIn(together)
	}
	c.judge()
}
