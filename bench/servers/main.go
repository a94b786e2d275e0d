// Servers judges whether a built server is right as copies: whether its clients see only what one process could
// show them, apart from broken connections.
//
//	go run ./servers -distgear PATH KIND SERVER [NEXT]    # three copies; NEXT is the build of the upgrade
//	go run ./servers -plain KIND SERVER                   # one process of go build, without faults
//	go run ./servers -test KIND [ADDRESS]                 # a running server; the default is $DISTGEAR_FRONT
//
// It prints a verdict for each phase, and exits with 1 if one is wrong, and with 2 if it could not judge.
// The kinds faults, handover, takeover, rounds and broadcast are measurements, whose server is specimen/.
// The measurements inheriting and owing take no server, and build debtor/ themselves.
// It needs Linux, iproute2, and root or user namespaces. See ../methods/real-servers.md.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

type options struct {
	distgear string
	builds   []string
	plain    bool
	dir      string // for the hub's data and all logs
	phases   string
	kills    int
	patience time.Duration
	lease    time.Duration

	count, size int // of a measurement
}

// errWrong is the result of a judgement that has found a fault, and has printed it.
var errWrong = errors.New("wrong")

func main() {
	var o options
	flag.StringVar(&o.distgear, "distgear", "", "the `command` that runs the hub (default: distgear; inheriting and owing build it from ../cmd)")
	flag.BoolVar(&o.plain, "plain", false, "judge one plain process, without a hub and without faults")
	flag.StringVar(&o.dir, "dir", "", "an empty `folder` for the hub and the logs (default: a temporary one, kept if something is wrong)")
	flag.StringVar(&o.phases, "phases", "", "run only these `phases`: concurrent, sigterm, upgrade, restart, kill")
	flag.IntVar(&o.kills, "kills", 0, "the `number` of further kills, each of a serving copy; with -plain they only break the connections")
	isTest := flag.Bool("test", false, "run a kind's clients for a few seconds against a running server, without faults")
	flag.DurationVar(&o.patience, "patience", 20*time.Second, "a request hangs after this time; a start or an end may take three times as long")
	flag.DurationVar(&o.lease, "lease", 0, "the copies' lease (default 30s; 2s for faults, 3s for takeover)")
	flag.IntVar(&o.count, "n", 0, "the `number` of faults, requests or broadcasts in a measurement")
	flag.IntVar(&o.size, "size", 0, "the `number` of sessions, listeners or timers in a measurement")
	flag.Parse()

	if *isTest {
		exitOn(testRunning(flag.Args(), o.patience, os.Stdout))
		return
	}
	if os.Getenv(isolatedVar) == "" {
		code, err := runIsolated()
		exitOn(err)
		os.Exit(code)
	}
	exitOn(run(o, flag.Args()))
}

func exitOn(err error) {
	if errors.Is(err, errWrong) {
		os.Exit(1)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "servers:", err)
		os.Exit(2)
	}
}

func run(o options, args []string) (err error) {
	names := slices.Concat(slices.Sorted(maps.Keys(kinds())), slices.Sorted(maps.Keys(measurements())))
	if len(args) == 0 || len(args) > 3 || !slices.Contains(names, args[0]) || (len(args) == 1) != measurements()[args[0]].buildsDebtor {
		return fmt.Errorf("give KIND SERVER [NEXT], or inheriting or owing alone; the kinds are %s", strings.Join(names, ", "))
	}
	if o.plain && args[0] != "broadcast" && kinds()[args[0]].newModel == nil {
		return fmt.Errorf("%s needs copies: leave out -plain", args[0])
	}
	if err := o.findPrograms(args[1:]); err != nil {
		return err
	}

	isTemporary := o.dir == ""
	if isTemporary {
		o.dir, err = os.MkdirTemp("", "distgear-servers-")
	} else if o.dir, err = filepath.Abs(o.dir); err == nil {
		err = os.MkdirAll(o.dir, 0o755)
	}
	if err != nil {
		return err
	}

	if m, ok := measurements()[args[0]]; ok {
		err = measure(o, m)
	} else {
		o.lease = cmp.Or(o.lease, longLease)
		err = judgeServer(o, args[0])
	}
	if err != nil {
		fmt.Println("the logs are in", o.dir)
	} else if isTemporary {
		os.RemoveAll(o.dir)
	}
	return err
}

// findPrograms makes the paths absolute, since the programs run in another folder.
func (o *options) findPrograms(builds []string) (err error) {
	find := func(path string) string {
		found, missing := exec.LookPath(path)
		found, _ = filepath.Abs(found)
		err = errors.Join(err, missing)
		return found
	}
	for _, build := range builds {
		o.builds = append(o.builds, find(build))
	}
	if !o.plain && (len(builds) > 0 || o.distgear != "") {
		o.distgear = find(cmp.Or(o.distgear, "distgear"))
	}
	return err
}

func judgeServer(o options, name string) error {
	k := kinds()[name]
	if err := k.findClients(); err != nil {
		return err
	}

	chosen := slices.DeleteFunc(phases(o.kills), func(p phase) bool {
		return o.phases != "" && !slices.Contains(strings.Split(o.phases, ","), p.name)
	})
	if o.plain {
		chosen = []phase{{name: "concurrent", steps: make([]step, 4)}}
		if o.kills > 0 {
			chosen = append(chosen, phase{name: "break", steps: killsOfServing(o.kills)})
		}
	}
	if len(chosen) == 0 {
		return fmt.Errorf("there is no phase %q", o.phases)
	}

	s, err := openSite(o, k.launch)
	if err != nil {
		return err
	}
	defer s.close()

	j := &judge{deployment: s, newModel: k.newModel, patience: o.patience, linger: 2 * time.Second, dir: o.dir, report: os.Stdout}
	wrong := j.run(chosen)
	fmt.Printf("%s: %s; served by %s\n", name, summarize(wrong), cmp.Or(j.servedBy, "no copy"))
	if len(wrong) > 0 {
		return errWrong
	}
	return nil
}
