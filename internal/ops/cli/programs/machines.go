package programs

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshconn"
	"github.com/distgear/distgear/internal/program/sshhosts"
	"github.com/distgear/distgear/internal/program/worker"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// hostFlags holds the flags of a run on hosts, as typed.
type hostFlags struct {
	list         []string
	dir          string
	allowMissing bool
	grace        time.Duration // from the settings
	job          *jobs.Work    // nil unless this process is the keeper of a job
}

func (f hostFlags) parse() (hosts []string, err error) {
	for _, list := range f.list {
		more, err := sshconn.ParseHosts(list)
		if err != nil {
			return nil, command.Errorf(command.Usage, "-hosts: %w", err)
		}
		hosts = append(hosts, more...)
	}
	return hosts, nil
}

// machines brings the members that a run asks for: those on hosts, and standing workers.
type machines struct {
	progress *ship.Progress
	remote   *remoteHub       // nil without a hub
	hosts    *sshhosts.Hosts  // nil without -hosts, unless the run is a job, which may get some later
	job      *jobs.Work       // as in hostFlags
	uploader *worker.Uploader // nil without -workers

	stdout, stderr launch.CopiedOutput // of the members on hosts

	withdraw context.CancelFunc // of the offer to the workers
	offering sync.WaitGroup
}

// launchOnMachines is launchProgram for a run with hosts or a real hub. It calls build for the executable while it connects.
func (a *app) launchOnMachines(ctx context.Context, hosts hostFlags, remote *remoteHub, options launch.Options, build func() (string, error)) (result error) {
	hosts.grace = options.Grace
	m, err := a.callMachines(ctx, hosts, remote)
	if err != nil {
		return err
	}
	defer func() {
		if m.close(); result == nil {
			result = m.outputError()
		}
	}()

	if options.Binary, err = build(); err != nil {
		return err
	}
	if remote == nil {
		return a.launchOnHosts(ctx, m, options)
	}
	return a.launchAtHub(ctx, remote, m, filepath.Base(options.Binary), options)
}

func (a *app) newTransferProgress() *ship.Progress {
	return &ship.Progress{To: a.Errs, Terminal: command.IsTerminal(a.Errs) && !command.IsDumbTerminal()}
}

// callMachines begins to connect, so that this overlaps with the build. The caller must call close.
func (a *app) callMachines(ctx context.Context, flags hostFlags, remote *remoteHub) (m *machines, err error) {
	hosts, err := flags.parse()
	if err != nil {
		return nil, err
	}

	if _, isFile := a.Errs.(*os.File); !isFile { // the hosts and the workers are reported on while the program writes
		a.Errs = &syncWriter{to: a.Errs}
	}
	if _, isFile := a.Out.(*os.File); !isFile {
		a.Out = &syncWriter{to: a.Out}
	}
	m = &machines{progress: a.newTransferProgress(), job: flags.job, remote: remote, withdraw: func() {}}
	m.stdout.To, m.stderr.To = a.Out, a.Errs

	if remote != nil && remote.workers > 0 {
		c := &remote.config
		hub := worker.Hub{URLs: c.Hub, Token: c.Token, Credentials: c.Credentials, TLS: c.TLS, Cluster: c.Cluster}
		if m.uploader, err = worker.DialUploader(ctx, hub, m.progress); err != nil {
			return nil, command.Errorf(command.NeverRan, "%w", err)
		}
	}
	if len(hosts) > 0 || m.job != nil {
		m.hosts = sshhosts.Connect(ctx, sshhosts.Config{
			Hosts: hosts, Dir: flags.dir, AllowMissing: flags.allowMissing, Grace: flags.grace, Progress: m.progress,
			Stdout: &m.stdout, Stderr: &m.stderr, IsDetached: m.job != nil && m.job.Detached,
		})
	}
	return m, nil
}

func (m *machines) close() {
	m.withdraw()
	m.offering.Wait()
	if m.uploader != nil {
		m.uploader.Close()
	}
	if m.hosts != nil {
		m.hosts.Close()
	}
}

// outputError follows close after a run that has succeeded. It returns an error if output of a host is lost.
func (m *machines) outputError() error {
	if err := m.stdout.Err(); err != nil {
		return command.Errorf(command.Exit(protocol.ExitFatal), "standard output lacks what a child process on a host has written: %w; remove the cause and run the program again", err)
	}
	if exit := m.stderr.ExitCode(0); exit != 0 {
		return command.Errorf(command.Exit(exit), "")
	}
	return nil
}

// addTo sends the program to the hosts, and changes the options so that the run gets its members.
func (m *machines) addTo(options *launch.Options, name string) error {
	if m.hosts == nil && m.uploader == nil {
		return nil
	}
	program, err := readProgram(options.Binary)
	if err != nil {
		return err
	}
	if m.remote != nil {
		m.remote.programHash = program.Hash
	}

	var ready int
	if m.hosts != nil {
		if ready, err = m.hosts.Send(program, name); errors.Is(err, sshhosts.ErrMissing) {
			return command.Errorf(command.NeverRan, "%w; with -allow-missing the run continues without unavailable hosts", err)
		} else if err != nil {
			return err
		}
	}
	if m.job != nil {
		if err := m.job.Ready(m.hosts); err != nil {
			return err
		}
	}

	options.Members += ready
	if m.uploader != nil {
		options.Members += m.remote.workers
	}

	hub := options.Hub
	attach := func(ctx context.Context, member *sshhosts.Member, conn net.Conn) (launch.Link, func(), error) {
		if m.remote != nil {
			return m.remote.attachHost(ctx, member, conn)
		}
		link, err := hub.Attach(ctx, conn) // calls to a hub within this process may overlap
		return link, nil, err
	}
	options.Hub = launch.AfterHome(hub, func(ctx context.Context, home launch.Link) error {
		if m.hosts != nil {
			if err := m.hosts.Join(ctx, attach); err != nil {
				return err
			}
		}
		if m.uploader != nil {
			m.startOffer(ctx, home, program)
		}
		return nil
	})
	return nil
}

// startOffer asks for workers until ctx ends, which it does with the run.
func (m *machines) startOffer(ctx context.Context, home launch.Link, program *ship.File) {
	m.remote.attaching.Lock()
	defer m.remote.attaching.Unlock()

	offer := pool.Offer{Name: m.remote.wantedName, Run: m.remote.config.Name, Durable: m.remote.config.Durable, Workers: m.remote.workers}
	arrivals, awaited := m.remote.arrivals(), m.remote.config.Awaited
	hasBegun := func() bool { return arrivals() >= awaited }

	ctx, m.withdraw = context.WithCancel(ctx)
	m.offering.Go(func() {
		if err := m.uploader.Offer(ctx, offer, program, hasBegun); err != nil {
			home.End(int(command.NeverRan), "distgear: "+err.Error()+"\n")
		}
	})
}

// attachHost attaches the member of a host to a run that has a real hub. Unless the run is direct, its relay runs in this process.
func (h *remoteHub) attachHost(ctx context.Context, member *sshhosts.Member, conn net.Conn) (link launch.Link, release func(), err error) {
	h.attaching.Lock()
	defer h.attaching.Unlock()
	if ctx.Err() != nil { // the run has ended, and h may be closed
		return nil, nil, context.Cause(ctx)
	}

	config := h.config
	config.ProcessName, config.Host, config.Load = member.Name, member.Machine, member.Load
	link, err = h.attach(ctx, config, conn)

	// A host may come back a thousand times, and each relay has a connection to the hub.
	release = func() {
		h.attaching.Lock()
		defer h.attaching.Unlock()
		if i := slices.IndexFunc(h.attached, func(p attachment) bool { return p == link }); i >= 0 && ctx.Err() == nil {
			h.attached[i].Close()
			h.attached = slices.Delete(h.attached, i, i+1)
		}
	}
	return link, release, err
}

// launchOnHosts is launchProgram for a run whose members are on hosts, and which has no real hub.
func (a *app) launchOnHosts(ctx context.Context, m *machines, options launch.Options) error {
	options.Stderr = a.Errs
	hub := launch.NewInProcess(&options)
	defer hub.Close()

	options.Env = withoutHub(os.Environ())
	options.Hub, options.Modes = hub, append(slices.Clip(options.Modes), protocol.ModeUnused)
	if err := m.addTo(&options, filepath.Base(options.Binary)); err != nil {
		return err
	}
	return a.launchProgram(ctx, options)
}

// syncWriter lets several goroutines write.
type syncWriter struct {
	mu sync.Mutex
	to io.Writer
}

// Write implements io.Writer.
func (w *syncWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b)
}
