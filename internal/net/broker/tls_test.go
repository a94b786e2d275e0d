package broker

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/certs"
)

func issue(t *testing.T, root, name string, validity time.Duration, hosts ...string) string {
	t.Helper()
	dir, err := certs.Issue(root, certs.Request{Name: name, Hosts: hosts, Validity: validity})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestTLS_ConnectsOrNamesTheCause(t *testing.T) {
	root := t.TempDir()
	hub, node := issue(t, root, "hub", 0, "127.0.0.1"), issue(t, root, "node", 0)
	for name, c := range map[string]struct {
		server       ServerConfig
		client, want string
	}{
		"both":              {ServerConfig{TLS: hub}, node, ""},
		"optional, with":    {ServerConfig{TLS: hub, TLSOptional: true}, node, ""},
		"optional, without": {ServerConfig{TLS: hub, TLSOptional: true}, "", ""},
		"only the node":     {ServerConfig{}, node, "does not offer TLS"},
		"only the hub":      {ServerConfig{TLS: hub}, "", "set TLS (DISTGEAR_TLS) here too"},
		"wrong authority":   {ServerConfig{TLS: hub}, issue(t, t.TempDir(), "node", 0), "another authority"},
		"wrong host":        {ServerConfig{TLS: issue(t, root, "far", 0, "far.example")}, node, "not for 127.0.0.1"},
		"expired":           {ServerConfig{TLS: hub}, issue(t, root, "old", -time.Minute), "tls.crt has expired"},
	} {
		t.Run(name, func(t *testing.T) {
			c.server.Listen, c.server.Token = "127.0.0.1:0", "secret"
			s := start(t, c.server)
			conn, err := Dial(t.Context(), ConnConfig{URLs: s.URL(), Token: "secret", TLS: c.client, Logger: quiet()})
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if err != nil {
				return
			}

			defer conn.Close()
			id, _ := conn.nc.GetClientID()
			if encrypted := s.nats.GetClient(id).GetTLSConnectionState() != nil; encrypted != (c.client != "") {
				t.Errorf("encrypted: %v", encrypted)
			}
		})
	}
}

func TestTLS_WarnsOfClearText(t *testing.T) {
	for _, c := range []struct {
		cfg  ServerConfig
		want bool
	}{
		{ServerConfig{}, false},
		{ServerConfig{Listen: "127.0.0.1:0"}, false},
		{ServerConfig{Listen: ":0"}, true},
		{ServerConfig{Listen: "127.0.0.1:0", Cluster: &Cluster{Listen: ":0"}}, true},
		{ServerConfig{Listen: ":0", TLS: "x"}, false},
		{ServerConfig{Listen: ":0", TLS: "x", TLSOptional: true}, true},
	} {
		if got := clearTextWarning(&c.cfg); strings.Contains(got, "DISTGEAR_TLS") != c.want {
			t.Errorf("%+v: %q", c.cfg, got)
		}
	}

	conn := dialClient(t, ConnConfig{URLs: start(t, ServerConfig{Listen: "127.0.0.1:0", Token: "t"}).URL(), Token: "t"})
	if conn.ExposesToken() {
		t.Error("a token is exposed on loopback")
	}
	elsewhere := &Conn{nc: conn.nc, dialer: &dialer{}} // it never dials
	if elsewhere.dialer.configured, _ = address.Servers("hub.example"); !elsewhere.ExposesToken() {
		t.Error("a token is not exposed beyond loopback")
	}
}

// After a refusal the NATS client tries the advertised servers, whose errors must not hide the cause.
func TestTLS_RefusalByOneOfSeveralServers(t *testing.T) {
	s, folder := securedPair(t)
	for want, client := range map[string]string{
		"set TLS (DISTGEAR_TLS) here too": "",
		"refused the certificate":         folder,
		"tls.crt has expired":             issue(t, filepath.Dir(folder), "old", -time.Minute),
	} {
		if _, err := Dial(t.Context(), ConnConfig{URLs: s.URL(), TLS: client, Logger: quiet()}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
