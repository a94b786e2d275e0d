//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func (s *site) buildShop(t *testing.T) string {
	shop := filepath.Join(t.TempDir(), "shop")
	run(t, filepath.Join(root, "examples/unchanged/shop"), nil, s.program, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", shop, ".")
	return shop
}

// checkUnitOfCopy starts the command of distgear-copy.service twice at the site's hubs, and uses one session at both.
func (s *site) checkUnitOfCopy(t *testing.T) {
	unit, env := readPairs(t, "systemd/distgear-copy.service", "="), readPairs(t, "systemd/copy.env", "=")
	h := &host{root: t.TempDir(), env: strings.Fields(unit["Environment"])}
	for name, value := range env {
		if name != "ADDRESS" {
			h.env = append(h.env, name+"="+value)
		}
	}
	s.installCertificates(h, "shop", env["DISTGEAR_TLS"])

	jar, err := cookiejar.New(nil)
	must(t, err)
	shop, customer := s.buildShop(t), client{http: &http.Client{Jar: jar, Timeout: testkit.Patience}}
	for i, address := range testkit.FreeAddrs(t, 2) {
		command := strings.NewReplacer("/usr/local/bin/shop", shop, "${ADDRESS}", address).Replace(unit["ExecStart"])
		start(t, "copy at "+address, s.localize(h, h.env), strings.Fields(command)...)
		await(t, func() error { return customer.send("GET", "http://"+address+"/stock", nil) })
		must(t, customer.send("POST", "http://"+address+[]string{"/session", "/cart/tea"}[i], nil))
	}
}

// checkCopies starts the pods of copies.yaml at the site's hubs, and fills one cart through all of them.
func (s *site) checkCopies(t *testing.T) {
	shop := s.buildShop(t)
	_, deployment := readManifest(t, "copies.yaml")
	c := deployment.Spec.Template.Spec.Containers[0]
	if port := c.Ports[0]; c.Args[0] != ":"+port.ContainerPort.String() || c.StartupProbe.HTTPGet.Port != port.Name {
		t.Errorf("the arguments %v and the probe %v do not both use the port %v", c.Args, c.StartupProbe.HTTPGet, port)
	}
	probePort := c.Ports[1]
	if c.ReadinessProbe.HTTPGet.Port != probePort.Name || c.LivenessProbe.HTTPGet.Port != probePort.Name {
		t.Errorf("the probes %v and %v would wait for the hub", c.ReadinessProbe.HTTPGet, c.LivenessProbe.HTTPGet)
	}

	jar, err := cookiejar.New(nil)
	must(t, err)
	customer := client{http: &http.Client{Jar: jar, Timeout: testkit.Patience}}
	for i, address := range testkit.FreeAddrs(t, deployment.Spec.Replicas) {
		h, url := s.newPod(&deployment, i), "http://"+address
		at := slices.Index(h.env, "DISTGEAR_PROBE=:"+probePort.ContainerPort.String())
		if at < 0 {
			t.Fatalf("the variables %v do not open the port %v", h.env, probePort)
		}

		probes := testkit.FreeAddrs(t, 1)[0]
		start(t, h.name, append(s.localize(h, slices.Delete(h.env, at, at+1)), "DISTGEAR_PROBE="+probes), shop, address)
		await(t, func() error { return customer.send("GET", url+c.StartupProbe.HTTPGet.Path, nil) })
		await(t, func() error { return customer.send("GET", "http://"+probes+c.ReadinessProbe.HTTPGet.Path, nil) })
		must(t, customer.send("GET", "http://"+probes+c.LivenessProbe.HTTPGet.Path, nil))
		if i == 0 {
			must(t, customer.send("POST", url+"/session", nil))
		}

		response, err := customer.http.Post(url+"/cart/tea", "", nil)
		must(t, err)
		cart, err := io.ReadAll(response.Body)
		response.Body.Close()
		if want := fmt.Sprintf("{\"tea\":%d}\n", i+1); err != nil || string(cart) != want {
			t.Errorf("%s answers %q, %v; want %q", h.name, cart, err, want)
		}
	}
}
