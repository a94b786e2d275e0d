package programs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/bundle"
	"github.com/distgear/distgear/internal/program/bypass"
	"github.com/distgear/distgear/internal/program/guard"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// remoteHub attaches processes to a run at a real hub.
type remoteHub struct {
	// attaching guards config, attached and hasSession while the program runs, since hosts come back at any time.
	attaching sync.Mutex

	config   relay.Config
	members  int          // elsewhere, to wait for
	workers  int          // to ask for, and to wait for too
	attached []attachment // without the processes of direct.home
	direct   directRun
	errs     io.Writer // for warnings
	hasArgs  bool      // the program was given arguments, which only home uses

	hasSession bool   // the hub has admitted this launcher
	wantedName string // of the run, before a number was added to make it unique
	mayRename  bool   // the run has workers, and the user has not named it
	forWorker  bool   // the process is a worker's member, whose log has the run, and which has no exit code

	programHash string // as in ship.ID; empty until it is known. Hashing a large program again would delay the start

	pids  sync.Map     // of the processes on this machine, by number
	wills sync.Map     // the relay.Will of each process, by number
	guard *guard.Guard // nil before the first process has started

	// ballast is never touched. Relays keep so little that Go would otherwise collect after every few
	// megabytes that they pass on. A greater GOGC would also apply to a hub in this process.
	ballast []byte
}

const ballastSize = 16 << 20 // bytes

// exitBySIGTERM is the code of launch.Run if that signal comes before any process has started.
const exitBySIGTERM = 128 + 15

// newRemoteHub checks the settings of a run and reports all their faults. It does not connect.
func newRemoteHub(s *settings.Settings, defaultRole string) (*remoteHub, error) {
	var faults []error
	h := &remoteHub{config: relay.Config{
		Hub: s.Hub, Token: s.Token, Credentials: s.Credentials, TLS: s.TLS, Cluster: s.Cluster, Name: s.Run.Name,
		ProcessName: s.Name, Patience: s.EffectivePatience(nil),
	}}
	h.ballast = make([]byte, ballastSize)

	switch role := cmp.Or(s.Run.Role, defaultRole); strings.ToLower(role) {
	case "auto":
		h.config.Role = relay.First
	case "home":
		h.config.Role = relay.Home
	case "member":
		h.config.Role = relay.Member
	default:
		faults = append(faults, fmt.Errorf("the role (DISTGEAR_ROLE) is %q: want home, member or auto", role))
	}

	var err error
	members := cmp.Or(s.Run.Members, "0")
	if h.members, err = strconv.Atoi(members); err != nil || h.members < 0 {
		faults = append(faults, fmt.Errorf("the number of members (DISTGEAR_MEMBERS) is %q: want 0 or more", members))
	}
	workers := cmp.Or(s.Run.Workers, "0")
	if h.workers, err = strconv.Atoi(workers); err != nil || h.workers < 0 || h.workers > pool.MaxWorkers {
		faults = append(faults, fmt.Errorf("the number of workers (DISTGEAR_WORKERS) is %q: want 0 to %d", workers, pool.MaxWorkers))
	} else if h.workers > 0 {
		h.mayRename = h.config.Name == ""
		faults = append(faults, h.requireHome("a run with workers"))
	}
	if h.config.Durable, err = parseDurable(s.Run.Durable); err != nil {
		faults = append(faults, err)
	}
	if h.direct, err = parseDirect(s, h.config.Durable && h.config.Role != relay.Member); err != nil {
		faults = append(faults, err)
	}

	if err := errors.Join(faults...); err != nil {
		return nil, command.Errorf(command.Usage, "%w", err)
	}
	return h, nil
}

func parseDurable(text string) (bool, error) {
	durable, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return false, fmt.Errorf("DISTGEAR_DURABLE is %q: want true or false", text)
	}
	return durable, nil
}

// requireHome makes the process home, for something that only home can have.
func (h *remoteHub) requireHome(what string) error {
	if h.config.Role == relay.Member {
		return command.Errorf(command.Usage, "%s needs the role home, and the role (DISTGEAR_ROLE) is member", what)
	}
	h.config.Role = relay.Home
	return nil
}

// Attach implements launch.Hub.
func (h *remoteHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	h.attaching.Lock()
	defer h.attaching.Unlock()

	var number atomic.Int64
	load := func() (time.Duration, int64) {
		pid, _ := h.pids.Load(int(number.Load()))
		started, _ := pid.(int)
		return launch.ReadLoad(started)
	}

	// Users who share workers may well run the same program at once.
	for n := 2; ; n++ {
		config := h.config
		config.Load = load
		link, err := h.attach(ctx, config, conn)
		if err == nil {
			number.Store(int64(link.Number()))
			return link, nil
		}
		if !h.mayRename || h.hasSession || n > pool.MaxOffers || !strings.Contains(err.Error(), "it is running already") {
			return nil, err
		}
		h.config.Name = fmt.Sprintf("%s-%d", h.wantedName, n)
	}
}

// attach attaches a process of this machine or of a host. After an error conn is still open.
func (h *remoteHub) attach(ctx context.Context, config relay.Config, conn net.Conn) (launch.Link, error) {
	if !h.hasSession {
		if err := h.beginDirectRun(ctx, config); err != nil {
			return nil, err
		}
	}
	if home := h.direct.home; home != nil {
		return home.Attach(conn, bypass.Label{Name: config.ProcessName, Host: config.Host, Load: config.Load}), nil
	}

	p, err := h.attachMember(ctx, config, conn)
	if errors.Is(err, relay.ErrOtherBuild) {
		return nil, fmt.Errorf("%w\n\tcopy one file of `distgear build` to all machines; builds in different directories are the same only with -trimpath, and with the same source, flags, Go and distgear", err)
	}
	if err != nil {
		return nil, err
	}

	if h.config.Role == relay.First && p.Number() != protocol.Home {
		line := fmt.Sprintf("the run %q has already started, so this process joins it as a member", h.config.Name)
		if h.hasArgs {
			line += " and ignores its arguments"
		}
		h.notify(line + "; for a run of its own, set DISTGEAR_RUN to another name")
	}

	h.attached = append(h.attached, p)
	h.config.Role = relay.Member // only the first process of a machine may begin a run
	h.config.Silent = true
	return linkOf(p, h.forWorker), nil
}

// noteFirstSession follows each admission by the hub. At the first, it prints a warning about the connection unless that
// is empty, and the name of a run that was renamed.
func (h *remoteHub) noteFirstSession(warning string) {
	if h.hasSession {
		return
	}
	h.hasSession = true

	if warning != "" && !h.forWorker {
		h.notify(warning)
	}
	if h.config.Name != h.wantedName {
		h.notify(fmt.Sprintf("%q is already running, so this run is named %q", h.wantedName, h.config.Name))
	}
}

// arrivals returns a function that counts the members which have joined so far. It follows the attachment of home.
func (h *remoteHub) arrivals() func() int {
	if h.direct.home != nil {
		return h.direct.home.Arrivals
	}
	return h.attached[0].(relayed).Arrivals
}

// recordStart is for launch.Options.Started. The run is correct without a guard, so a failure does not end it.
func (h *remoteHub) recordStart(number int, process *os.Process) {
	h.pids.Store(number, process.Pid)
	stored, _ := h.wills.Load(number)
	will, hasWill := stored.(relay.Will)
	if !hasWill { // home sees the end of a member's connection itself
		return
	}

	var err error
	if h.guard, err = guard.Add(h.guard, process.Pid, will); err != nil {
		h.notify(fmt.Sprintf("cannot start a guard, so the run waits up to %v if this process is killed: %v", will.TTL, err))
	}
}

func (h *remoteHub) notify(line string) {
	// The uploader says more about the workers than the relay, which counts all members.
	if h.workers == 0 || h.members > 0 || !strings.HasPrefix(line, "waiting for members") {
		_, _ = fmt.Fprintln(h.errs, "distgear:", line)
	}
}

// close ends all sessions. If one of them has lost the hub, it returns the cause.
func (h *remoteHub) close() (cause string) {
	h.attaching.Lock()
	defer h.attaching.Unlock()

	for _, p := range h.attached {
		switch err := p.Err(); {
		case errors.Is(err, bypass.ErrCutOff):
			cause = err.Error()
		case !errors.Is(err, relay.ErrFenced):
		case p.(relayed).IsPatient(): // such a relay has waited long enough to know more, as of a restore
			cause = err.Error()
		default:
			cause = fmt.Sprintf("the hub at %s has ended, the link was cut, or this process was paused for too long", address.Redact(h.config.Hub))
		}
		p.Close()
	}
	if h.direct.home != nil {
		h.direct.home.Close()
	}
	if h.guard != nil {
		h.guard.Dismiss()
	}
	return cause
}

// failureElsewhere returns an error with the run's exit code if home is on another machine and the
// run has failed. The members themselves exit with 0 however the run ends. Call it after close.
func (h *remoteHub) failureElsewhere() error {
	for _, p := range h.attached {
		if p.Number() == protocol.Home {
			return nil
		}
		code, text := p.Result()
		if code == 0 || p.Err() != nil { // with an error, the member left before the end
			continue
		}

		cause, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(text), "distgear: "), "\n")
		cause = cmp.Or(strings.TrimSuffix(cause, ":"), "see the output of home")
		return command.Errorf(command.Exit(code), "the run %q has ended with exit code %d: %s", h.config.Name, code, cause)
	}
	return nil
}

// identifyBuild sets the ID by which the hub tells builds apart.
func (h *remoteHub) identifyBuild(binary string) error {
	if h.programHash == "" {
		content, err := os.ReadFile(binary)
		if err != nil {
			return err
		}
		h.programHash = ship.New(content).Hash
	}
	h.config.Build = fmt.Sprintf("%.24s", h.programHash)
	return nil
}

// launchAtHub is launchProgram for a run at a real hub. options.Env adds to the environment.
// m is nil for a member.
func (a *app) launchAtHub(ctx context.Context, h *remoteHub, m *machines, program string, options launch.Options) error {
	h.config.Name = cmp.Or(h.config.Name, program)
	h.wantedName = h.config.Name
	isMember := h.config.Role == relay.Member
	if isMember && !h.forWorker { // under a wrong name it would wait for ever
		_, _ = fmt.Fprintf(a.Errs, "distgear: joining the run %q at %s as soon as it has begun\n", h.config.Name, address.Redact(h.config.Hub))
	}

	options.Env = withoutHub(append(os.Environ(), options.Env...))
	options.Hub, options.Members, options.ProcessName = h, h.members, h.config.ProcessName
	started := options.Started
	options.Started = func(number int, p *os.Process) {
		if h.recordStart(number, p); started != nil {
			started(number, p)
		}
	}
	options.Modes = append(slices.Clip(options.Modes), protocol.ModeUnused, protocol.ModeWatched)
	h.errs, h.hasArgs, h.config.Notify = a.Errs, len(options.Args) > 0, h.notify
	h.direct.newCoordinator = func() launch.InProcess {
		return launch.NewInProcess(&launch.Options{Memory: options.Memory, Stderr: h.errs})
	}
	if m != nil {
		if err := m.addTo(&options, program); err != nil {
			return programError(ctx, err)
		}
	}
	if err := h.identifyBuild(options.Binary); err != nil {
		return command.Errorf(command.NeverRan, "%w", err)
	}
	if options.Members > 0 {
		h.config.Awaited = options.Members + max(options.Processes, 1) - 1
	}

	err := a.launchProgram(ctx, options)
	cause := h.close()
	if h.forWorker && (err == nil || len(h.attached) > 0 && h.attached[0].Err() == nil) {
		return nil // the run is over, and home reports how
	}
	if exit, ok := errors.AsType[*command.Error](err); ok && isMember && len(h.attached) == 0 && exit.Code == exitBySIGTERM {
		return nil // it has left before the run began
	}
	if err == nil {
		return h.failureElsewhere()
	}
	if cause != "" { // the process has reported the loss, but knows neither the address nor the causes
		_, _ = fmt.Fprintf(a.Errs, "\t%s\n", cause)
	}
	return err
}

// withoutHub removes from an environment what leads to a hub. A child process that executes the program
// again must not join, and the program's environment reaches all members, where the secret does not belong.
func withoutHub(env []string) []string {
	return slices.DeleteFunc(env, func(variable string) bool {
		return strings.HasPrefix(variable, "DISTGEAR_HUB=") || strings.HasPrefix(variable, "DISTGEAR_TOKEN=") ||
			strings.EqualFold(variable, "DISTGEAR_ROLE=member") // without a hub, that child would be refused
	})
}

// agentCmd returns the hidden command that a built program turns into if it has a hub or pages.
func (a *app) agentCmd() *cobra.Command {
	return &cobra.Command{
		Use: bundle.AgentCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			fd, err := strconv.Atoi(args[0])
			if err != nil {
				return command.Errorf(command.Usage, "%s is called by programs from `distgear build` only", bundle.AgentCommand)
			}
			program, err := bundle.Unpack(fd)
			if err != nil {
				return command.Errorf(command.NeverRan, "%w", err)
			}
			defer program.Woven.Close() //nolint:errcheck // it is in memory

			return a.runBundle(c.Context(), program, args[1:])
		},
	}
}

// runBundle runs a built program as one process of a run. args begins with the program's name.
func (a *app) runBundle(ctx context.Context, program *bundle.Unpacked, args []string) error {
	if program.Version != distgear.Version && program.Version != versionWithCopies {
		return command.Errorf(command.NeverRan, "%s was built by distgear %s, but the one on PATH is %s: use the same version", args[0], program.Version, distgear.Version)
	}

	var s settings.Settings
	if err := a.fillSettings(&s, ""); err != nil {
		return err
	}
	memory, err := parseMemory(cmp.Or(s.Memory, strconv.FormatInt(program.Memory, 10)))
	if err != nil {
		return err
	}
	s.Patience = new(s.EffectivePatience(program.Patience))
	s.SetDefaults(settings.Settings{
		Home: program.Home, Spread: program.Spread, Paged: program.Paged, Local: program.Local,
		Machines: settings.Machines{Common: program.Common, Commands: program.Commands, CAnywhere: program.CAnywhere},
	})

	modes := program.Modes
	if text, set := os.LookupEnv("DISTGEAR_MODES"); set {
		modes = settings.SplitList(strings.ToLower(text))
	}
	for _, mode := range modes {
		if mode != protocol.ModeExplain && mode != protocol.ModeVerify && mode != protocol.ModeRace {
			return command.Errorf(command.Usage, "DISTGEAR_MODES has %q: want explain, verify or race", mode)
		}
	}

	options := launch.Options{
		Binary: program.Woven.Name(), Name: args[0], Args: args[1:], Lease: s.TTL,
		Env:   []string{"DISTGEAR_WOVEN_EXECUTABLE=" + program.Origin},
		Modes: modes, Home: s.Home, Spread: s.Spread, Paged: s.Paged, Memory: memory, Local: s.Local,
		Common: s.Machines.Common, Commands: s.Machines.Commands, CAnywhere: s.Machines.CAnywhere,
	}
	if program.Copies != nil {
		a.warnOfTwoStates()
		return a.runBuiltCopy(ctx, &program.Config, &s, options)
	}
	if err := a.checkBuildWithoutRoots(args[0], &s); err != nil {
		return err
	}
	if os.Getenv("DISTGEAR_HUB") == "" {
		options.Env = append(os.Environ(), options.Env...)
		return a.launchProgram(ctx, options)
	}

	if err := a.applySurvival(&options, &s, &program.Config); err != nil {
		return err
	}
	run, taskName := slurmDefaults(os.Getenv, program.Name)
	s.Name = cmp.Or(s.Name, taskName)
	s.Run.Name, s.Run.Members = cmp.Or(s.Run.Name, run.Name), cmp.Or(s.Run.Members, run.Members)
	if run.Role == "member" {
		s.Run.Role = run.Role // also replaces auto

		// By default srun sends its input to all tasks, and stalls once one of them has left too much unread.
		go func() { _, _ = io.Copy(io.Discard, a.In) }() // it ends with this process
	}
	remote, err := newRemoteHub(&s, "auto")
	if err != nil {
		return err
	}
	remote.programHash = program.Hash
	m, err := a.callMachines(ctx, hostFlags{}, remote)
	if err != nil {
		return err
	}
	defer m.close()
	return a.launchAtHub(ctx, remote, m, program.Name, options)
}
