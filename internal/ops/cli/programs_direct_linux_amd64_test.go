package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

const freight = "./testdata/freight"

func TestDirectRuns_Usage(t *testing.T) {
	t.Parallel()
	anyHub := "DISTGEAR_HUB=" + testkit.FreeAddrs(t, 1)[0]
	startBackground(t, nil, "distgear", "run", "-direct", freight).expect(2, "-direct needs a hub")
	startBackground(t, []string{anyHub}, "distgear", "run", "-direct", "-durable", freight).expect(2, "cannot be both direct")
	startBackground(t, []string{anyHub, "DISTGEAR_DIRECT=straight"}, "distgear", "run", freight).expect(2, `DISTGEAR_DIRECT is "straight"`)
}

// TestDirectRuns has a hub with a rights file, so all launchers are confined. Package bypass tests the other
// failures of connections.
func TestDirectRuns(t *testing.T) {
	testkit.Long(t, "it builds a program and sends it to workers and hosts")
	t.Parallel()
	addresses := testkit.FreeAddrs(t, 4)
	listen, gateway, door, nowhere := addresses[0], addresses[1], addresses[2], addresses[3]

	dir := t.TempDir()
	const anna, operator, machine = "anna-0123456789abcdef", "operator-0123456789abcdef", "machine-0123456789abcdef"
	rights := fmt.Sprintf("anna: {may: upload, token: %s}\nops: {may: operate, token: %s}\nmachines: {may: join, token: %s}\n", anna, operator, machine)
	if err := os.WriteFile(filepath.Join(dir, "rights.yaml"), []byte(rights), 0o600); err != nil {
		t.Fatal(err)
	}
	startHub := func() *background {
		hub := startBackground(t, nil, "distgear", "hub", "--dir", ":memory:", "--listen", listen, "--http", gateway, "--ttl", "10m", "--rights", filepath.Join(dir, "rights.yaml"))
		hub.await("\nledger ")
		return hub
	}
	hub, toHub := startHub(), testnats.NewLink(t, listen)

	built := filepath.Join(dir, "freight")
	startBackground(t, nil, "distgear", "build", "-spread", "all", "-ldflags=-s -w", "-o", built, freight).expect(0)

	start := func(t *testing.T, token, env string, args ...string) *background {
		common := []string{"DISTGEAR_HUB=" + toHub.Addr(), "DISTGEAR_GATEWAY=http://" + gateway, "DISTGEAR_TOKEN=" + token, "DISTGEAR_RUN=" + filepath.Base(t.Name())}
		return startBackground(t, append(common, strings.Fields(env)...), args...)
	}
	startWorker := func(t *testing.T, name string) *background {
		return start(t, machine, "", "distgear", "worker", "--run", filepath.Base(t.Name()), "--name", name, "--dir", filepath.Join(dir, "programs"))
	}
	awaitShown := func(t *testing.T, texts ...string) {
		testkit.Eventually(t, fmt.Sprintf("the hub shows %q", texts), func() bool {
			show := start(t, operator, "", "distgear", "programs", "show", "--json", filepath.Base(t.Name()))
			<-show.exited
			shown := strings.Join(strings.Fields(show.String()), "")
			for _, text := range texts {
				if !strings.Contains(shown, text) {
					return false
				}
			}
			return true
		})
	}

	expectLittleAtHub := func(t *testing.T, p *poolRun) {
		// Four workers are in members, and each gets 2 MiB in a round.
		const rounds, ofMembers = 5, 4 * 2 << 20
		before := toHub.Bytes()
		for range rounds {
			p.work()
		}
		if passed := toHub.Bytes() - before; passed > rounds*ofMembers/20 {
			t.Errorf("%d bytes have passed the hub while the members got %d", passed, rounds*ofMembers)
		}
	}

	t.Run("workers", func(t *testing.T) {
		a, _ := startWorker(t, "a"), startWorker(t, "b")
		p := &poolRun{background: start(t, anna, "", "distgear", "run", "-workers", "2", "-direct", "-spread", "all", freight)}
		p.work()
		p.await("processes: 3, ")
		expectLittleAtHub(t, p)
		p.await("processes: 3, total 6\n")
		awaitShown(t, `"name":"a"`, `"name":"b"`, `"name":"main.work"`)

		// The run goes on without a hub, and the next hub learns of it.
		_ = hub.cmd.Process.Kill()
		<-hub.exited
		p.work()
		hub = startHub()
		awaitShown(t, `"state":"running"`, `"name":"a"`, `"name":"b"`)
		p.work()
		p.await("processes: 3, total 8\n")

		// That hub replaces a worker whose member is killed.
		startWorker(t, "c")
		p.signal(syscall.SIGKILL, a.process(launch.MemberTag))
		awaitShown(t, `"state":"lost"`, `"name":"c"`)
		p.expectLosses(1)
		awaitShown(t, `"exit_code":0`)
	})

	t.Run("unreachable", func(t *testing.T) {
		startWorker(t, "a")
		home := start(t, anna, "DISTGEAR_WORKERS=1 DISTGEAR_DIRECT=true DISTGEAR_FORWARD="+door+" DISTGEAR_ANNOUNCE="+nowhere, built)
		home.await("distgear: worker a on ")
		home.await("cannot connect to home at " + nowhere)
		start(t, machine, "DISTGEAR_ROLE=member DISTGEAR_NAME=m", built).expect(3, "cannot connect to home at "+nowhere, "DISTGEAR_ANNOUNCE")
		home.await("distgear: member m on ")

		// The next worker reaches home at the announced address, as through a forwarded port.
		testnats.NewLinkAt(t, nowhere, door)
		startWorker(t, "b")
		(&poolRun{background: home}).work()
		home.expect(0, "processes: 2, ")
	})

	t.Run("members", func(t *testing.T) {
		// All have one setting, as under a scheduler. The first is home.
		const env = "DISTGEAR_DIRECT=true DISTGEAR_MEMBERS=2"
		early := start(t, machine, "DISTGEAR_ROLE=member", built)
		p := &poolRun{background: start(t, machine, env, built)}
		p.await("waiting for members: 1 of 2")
		late := start(t, machine, env, built)
		p.work()
		p.await("processes: 3, ")

		p.signal(syscall.SIGTERM, early.cmd.Process.Pid)
		early.expect(0)
		fmt.Fprintln(p.stdin, -7)
		p.expect(7)
		late.expect(7, "has ended with exit code 7")
	})

	t.Run("hosts", func(t *testing.T) {
		// This ssh runs its command here. TestSSHD_Hosts has a real one.
		bin := t.TempDir()
		if err := os.WriteFile(filepath.Join(bin, "ssh"), []byte("#!/bin/sh\nexec sh\n"), 0o700); err != nil { //nolint:gosec // it is a command
			t.Fatal(err)
		}
		path, programs := "PATH="+bin+":"+os.Getenv("PATH"), filepath.Join(dir, "programs")

		// The agent is this test's binary. With -race, packing it may take longer than the test waits for a line.
		startBackground(t, []string{path}, "distgear", "run", "-hosts", "a", "-host-dir", programs, freight).expect(0)

		p := &poolRun{background: start(t, machine, path, "distgear", "run", "-direct", "-hosts", "a,b", "-host-dir", programs, "-spread", "all", freight)}
		p.work()
		p.await("processes: 3, ")
		expectLittleAtHub(t, p)

		awaitShown(t, `"name":"a"`, `"name":"b"`)
		start(t, operator, "", "distgear", "nodes").expect(0, "hosts")
		p.expect(0)
	})

	t.Run("stop", func(t *testing.T) {
		member := start(t, machine, "DISTGEAR_ROLE=member", built)
		p := &poolRun{background: start(t, machine, "DISTGEAR_DIRECT=true DISTGEAR_MEMBERS=1", built)}
		p.work()
		awaitShown(t, `"state":"running"`)
		start(t, operator, "", "distgear", "programs", "stop", "stop", "--reason", "wrong input").expect(0)
		<-p.exited
		p.expect(2, "the run was stopped by ", "wrong input")
		member.expect(2, "wrong input")
	})
}
