//go:build linux

package conformance

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// withoutAES stands for a processor that lacks the feature. The machine of the tests has it.
const withoutAES = "GODEBUG=cpu.aes=off"

func TestFeatures_AllUseWhatAllHave(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "features"), "features")
	for name, test := range map[string]struct{ home, member, aes string }{
		"alike":          {"GODEBUG=", "GODEBUG=", "true"},
		"a member lacks": {"GODEBUG=", withoutAES, "false"},
		"home lacks":     {withoutAES, "GODEBUG=", "false"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, binary)
			home := f.start(launch.Options{Members: 1}, test.home)
			member := f.start(launch.Options{}, test.member)

			home.want(0, "begun\n"+strings.Repeat("secret <nil> true aes "+test.aes+"\n", 4)+"2 processes\n")
			member.want(0, "")
		})
	}
}

func TestFeatures_ALaterMemberThatLacksOneIsRefused(t *testing.T) {
	f := newFleet(t, filepath.Join(build(t, woven, probes, "features"), "features"))
	stdin, input, err := os.Pipe()
	must(t, err)
	defer stdin.Close()
	defer input.Close()

	begun, noteBegun := context.WithCancel(t.Context())
	defer noteBegun()
	home := f.start(launch.Options{Stdin: stdin, Stdout: onWrite(noteBegun)}, "GODEBUG=")
	<-begun.Done()

	f.start(launch.Options{ProcessName: "old"}, withoutAES).want(protocol.ExitRefused, "distgear: process 2 (old on "+hostname(t)+") cannot take part: "+
		"its processor lacks aes, which the run uses; let home wait for this machine, or start home with GODEBUG=cpu.aes=off\n")
	must(t, input.Close())
	home.want(0, "begun\n"+strings.Repeat("secret <nil> true aes true\n", 4)+"1 processes\n")
}

func TestFeatures_AMemberCanLeaveBeforeTheOthersHaveCome(t *testing.T) {
	f := newFleet(t, filepath.Join(build(t, woven, probes, "features"), "features"))
	f.start(launch.Options{Members: 3}, "GODEBUG=")
	member := f.start(launch.Options{}, "GODEBUG=")

	member.link.Leave()
	member.want(0, "")
}

// A fleet is a run in which each process has a launcher and an environment of its own.
type fleet struct {
	t       *testing.T
	binary  string
	host    *host.Host
	running sync.WaitGroup
}

// A machine is one process of a fleet.
type machine struct {
	*fleet
	link     launch.Link
	attached chan struct{}

	done   chan struct{} // guards the following
	output strings.Builder
	exit   int
	err    error
}

func newFleet(t *testing.T, binary string) *fleet {
	f := &fleet{t: t, binary: binary, host: host.New()}
	t.Cleanup(func() {
		f.running.Wait()
		f.host.Close()
	})
	return f
}

// start returns when the process has its number. The first is home.
func (f *fleet) start(options launch.Options, variable string) *machine {
	m := &machine{fleet: f, attached: make(chan struct{}), done: make(chan struct{})}
	output := io.Writer(&m.output)
	if options.Stdout != nil {
		output = io.MultiWriter(output, options.Stdout)
	}
	options.Binary, options.Hub, options.Spread = f.binary, m, []string{"all"}
	options.Env, options.Stdout, options.Stderr = append(os.Environ(), variable), output, output

	f.running.Go(func() {
		defer close(m.done)
		m.exit, m.err = launch.Run(f.t.Context(), options)
	})
	<-m.attached
	return m
}

// Attach implements launch.Hub.
func (m *machine) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	defer close(m.attached)
	m.link = m.host.Attach(conn)
	return m.link, nil
}

func (m *machine) want(exit int, output string) {
	m.t.Helper()
	<-m.done
	must(m.t, m.err)
	if m.exit != exit || m.output.String() != output {
		m.t.Errorf("process %d exited with %d after\n%s\nwant %d after\n%s", m.link.Number(), m.exit, &m.output, exit, output)
	}
}
