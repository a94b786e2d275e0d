//go:build linux

package main

// This file runs the files of deploy/ that are for one active copy.

import (
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// checkUnitOfActiveCopy starts distgear-copy.service with active.conf on two machines.
func (s *site) checkUnitOfActiveCopy(t *testing.T) {
	env := readPairs(t, "systemd/copy.env", "=")
	h := &host{root: t.TempDir()}
	for _, file := range []string{"distgear-copy.service", "active.conf"} {
		for line := range strings.Lines(string(readFile(t, root, "deploy/systemd", file))) {
			if variables, ok := strings.CutPrefix(line, "Environment="); ok {
				h.env = append(h.env, strings.Fields(variables)...)
			}
		}
	}
	h.env = append(h.env, "DISTGEAR_HUB="+env["DISTGEAR_HUB"], "DISTGEAR_TLS="+env["DISTGEAR_TLS"])
	s.installCertificates(h, "wall", env["DISTGEAR_TLS"])
	s.checkWall(t, env["ADDRESS"], "/readyz", h, h)
}

// checkActivePods starts the pods of active.yaml.
func (s *site) checkActivePods(t *testing.T) {
	_, deployment := readManifest(t, "active.yaml")
	c := deployment.Spec.Template.Spec.Containers[0]

	var pods []*host
	for i := range deployment.Spec.Replicas {
		pods = append(pods, s.newPod(&deployment, i))
	}
	for i, variable := range []string{"DISTGEAR_PROBE", "DISTGEAR_FORWARD"} {
		if port := c.Ports[i+1]; !slices.Contains(pods[0].env, variable+"=:"+port.ContainerPort.String()) {
			t.Errorf("%s does not open the port %v", variable, port)
		}
	}
	if port := c.Ports[1].Name; c.ReadinessProbe.HTTPGet.Port != port || c.LivenessProbe.HTTPGet.Port != port || c.StartupProbe.HTTPGet.Port != "" {
		t.Error("the active copy would answer a probe of a standby")
	}
	s.checkWall(t, c.Args[0], c.ReadinessProbe.HTTPGet.Path, pods...)
}

// checkWall starts a copy of the wall on each host, and posts a line at each. The hosts' variables name the server's
// address as port.
func (s *site) checkWall(t *testing.T, port, readiness string, hosts ...*host) {
	dir, wall, poster := filepath.Join(root, "examples/unchanged/wall"), filepath.Join(t.TempDir(), "wall"), filepath.Join(t.TempDir(), "client")
	run(t, dir, nil, s.program, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", wall, ".")
	run(t, dir, nil, "go", "build", "-buildvcs=false", "-o", poster, "./client")

	balancer, want := client{http: &http.Client{Timeout: testkit.Patience}}, "wall 1"
	for i, h := range hosts {
		free := testkit.FreeAddrs(t, 3)
		var common, own []string
		var watched string
		for _, variable := range h.env {
			switch name, value, _ := strings.Cut(variable, "="); name {
			case "DISTGEAR_PROBE":
				own = append(own, name+"="+free[1])
			case "DISTGEAR_FORWARD":
				own = append(own, name+"="+free[2])
			case "DISTGEAR_WATCHDOG":
				watched = strings.Replace(value, "127.0.0.1"+port, free[0], 1)
				own = append(own, name+"="+watched)
			default:
				common = append(common, variable)
			}
		}
		if !strings.Contains(watched, free[0]) {
			t.Fatalf("the watchdog %q is not for the server at %s", watched, port)
		}

		start(t, "wall at "+free[0], append(s.localize(h, common), own...), wall, free[0])
		await(t, func() error { return balancer.send("GET", "http://"+free[1]+readiness, nil) })
		must(t, balancer.send("GET", watched, nil))
		if isActive := balancer.send("GET", "http://"+free[1]+"/active", nil) == nil; isActive != (i == 0) {
			t.Errorf("copy %d says %v to /active", i, isActive)
		}

		want += "\n" + free[0]
		if got := run(t, dir, nil, poster, free[0], free[0]); got != want {
			t.Errorf("the wall at copy %d is %q, want %q", i, got, want)
		}
	}
}
