//go:build linux && amd64

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
)

const amongHelpers = "it has an effect while a helper runs"

// A pool with a client spreads if its work outweighs its requests, and only then.
func TestClients_ArePlacedByTheirWork(t *testing.T) {
	binary := buildProbe(t, woven, "clients")
	for pool, want := range map[string]string{
		"heavy": "64 requests; members have their share: true\n",
		"light": "600 requests; members have their share: false\n",
	} {
		t.Run(pool, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Spread, r.Env = []string{pool}, 2, nil, []string{"GOMAXPROCS=1"}
				r.execute()
				r.wantExit(0)
				r.wantStdout(want)
			})
		})
	}
}

// A database in a local folder works in the member that has opened it, also for main. Any other works at home.
func TestClients_ADatabaseInALocalFolder(t *testing.T) {
	for source, atHome := range map[string]string{
		"file:scratch/jobs.db?mode=rw": "false",
		"mode=rw;path=scratch/jobs.db": "false",
		"connector":                    "false",
		"jobs.db":                      "true",
		"postgres://db/scratch":        "true",
		"host=db dbname=scratch":       "true",
	} {
		r := newApartRun(t, buildProbe(t, woven, "clients"), "database", source)
		r.Local = []string{"scratch"}
		r.execute()
		r.wantExit(0)
		r.wantStdout("worker at home: false\n" + strings.Repeat("driver at home: "+atHome+"\n", 2))
	}
}

func TestClients_RunningWorkersMove(t *testing.T) {
	repeat(t, buildProbe(t, woven, "clients"), 1, func(r *run) {
		r.Args, r.Processes, r.Spread, r.Env = []string{"joins"}, 1, nil, []string{"GOMAXPROCS=1"}
		l := r.goLive()
		l.readLine()
		l.addMember()
		l.wantRest("a worker has moved\n")
	})
}

// A worker that has left home with a client survives its member, or returns before it would not. Each scene kills the
// worker's process, unless that is home.
func TestClients_WorkersStayRecoverable(t *testing.T) {
	t.Parallel()
	const (
		once    = "ends at home: true\n1 requests\n"
		returns = stayedLater + `: it leads to a client, a timer or a descriptor of home, and would not survive the loss of a member: .*`
	)

	binary := buildProbe(t, woven, "clients")
	for scene, want := range map[string]struct{ stdout, stderr string }{
		"open body": {"answer\n" + once, ranElsewhere},
		"costly":    {"ends at home: true\n40 requests\n", ranElsewhere},
		"results":   {"map[/a:true answer:true]\n" + once, ranElsewhere},
		"wrapper":   {once, ranElsewhere},
		"map":       {once, returns + "ranges over a shared map"},
		"deadline":  {once, returns + "ranges over a shared map"},
		"reset":     {once, returns + "ranges over a shared map"},
		"late":      {"ends at home: true\n21 requests\n", returns + "ranges over a shared map"},
		"written":   {"[first second]\n" + once, returns + "ranges over a shared map"},
		"lock":      {once, returns + "ranges over a shared map"},
		"print":     {"locked\n" + once, returns + "locked to its thread"},
		"signal":    {"[first changed]\n" + once, returns + "sent a signal"},
		"served":    {"1225\n" + once, returns + "sent a signal"},
		"address":   {once, returns + "opened a socket"},
		"stored":    {"map[/a:false]\n" + once, returns + "ranges over a shared map"},
		"helper":    {once, returns + amongHelpers},
		"beside":    {once, returns + amongHelpers},
		"in range":  {"[first changed]\n" + once, returns + amongHelpers},
		"pipe":      {once, returns + amongHelpers},
		"socket":    {once, returns + "opened a socket"},
		"child":     {once, returns + "started a child process"},
		"timer":     {once, returns + "AfterFunc"},
		"iterator":  {once, returns + `iter\.Pull`},
	} {
		t.Run(scene, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Spread, r.Survive = []string{scene}, 2, []string{"main.worker"}, launch.SurviveAuto
				r.execute()
				r.wantOutcome(outcome{stdout: want.stdout, stderr: want.stderr})
				if want.stderr == ranElsewhere && strings.Contains(r.stderr.String(), stayedLater) {
					r.fatalf("the worker has gone home before its loss")
				}
			})
		})
	}
}

// A worker that starts again at home leaves no trace in a shared map, not even in its member's copy.
func TestClients_ChangesOfAMapAreTakenBack(t *testing.T) {
	t.Parallel()
	const counts = " map[0:[0] a:[1] b:[2 3] nil:[]]\n"

	binary := buildProbe(t, woven, "clients")
	for _, change := range []string{"assign", "delete", "clear"} {
		t.Run(change, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Survive = []string{"undo", change}, 2, launch.SurviveAuto
				r.Spread = []string{"main.worker", "main.describeCounts"}
				r.execute()
				r.wantOutcome(outcome{
					stdout: "ends at home: true\nat home: true" + counts + "at home: false" + counts,
					stderr: stayedLater + ".*ranges over a shared map",
				})
			})
		})
	}
}

// A worker with a client keeps helpers that only compute. Before any effect among them, the family starts again at home,
// and leaves no trace in its member.
func TestClients_Helpers(t *testing.T) {
	t.Parallel()
	const sheet = "4001 map[0:2 1:2] "

	binary := buildProbe(t, woven, "clients")
	for scene, want := range map[string]struct {
		atHome   bool
		requests int
		stderr   string
	}{
		"compute":     {false, 1, ranElsewhere},
		"slow to end": {false, 1, ranElsewhere},
		"lost":        {true, 1, ranElsewhere},
		"request":     {true, 4, amongHelpers},
		"spin":        {true, 1, amongHelpers},
		"sleep":       {true, 1, amongHelpers},
		"parse":       {true, 1, amongHelpers},
		"queue":       {true, 4, amongHelpers},
		"not begun":   {true, 200, amongHelpers},
	} {
		for _, processors := range []string{"1", "4"} {
			t.Run(scene+"/"+processors, func(t *testing.T) {
				repeat(t, binary, 1, func(r *run) {
					r.Args, r.Processes, r.Survive = []string{"helpers", scene}, 2, launch.SurviveAuto
					r.Spread, r.Env = []string{"main.worker", "main.describeSheet"}, []string{"GOMAXPROCS=" + processors}
					r.execute()
					r.wantOutcome(outcome{
						stdout: fmt.Sprintf("ends at home: %t\n%s%d requests\n", want.atHome, sheet+sheet, want.requests),
						stderr: want.stderr,
					})
					if strings.Contains(r.stderr.String(), "would not survive the loss of its process") {
						r.fatalf("the worker was exposed")
					}
				})
			})
		}
	}
}

// Without survival there is nothing to protect, so a worker stays in its member whatever its helpers do.
func TestClients_HelpersWithoutSurvival(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "clients"), 1, func(r *run) {
		r.Args, r.Processes, r.Spread, r.Survive = []string{"helpers", "sleep"}, 2, []string{"main.worker"}, launch.SurviveOff
		r.execute()
		r.wantOutcome(outcome{stdout: "ends at home: false\n4001 map[0:2 1:2] 4001 map[0:2 1:2] 1 requests\n", stderr: ranElsewhere})
	})
}

// A worker that leads only to a timer keeps the helpers in its member that make no requests.
func TestClients_HelpersOfAWorkerWithATimer(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "clients"), 1, func(r *run) {
		r.Args, r.Processes, r.Spread, r.Survive = []string{"ticker"}, 2, []string{"main.workerWithTimer"}, launch.SurviveAuto
		r.execute()
		r.wantOutcome(outcome{stdout: "computes at home: false\nends at home: true\n1 requests\n", stderr: amongHelpers})
	})
}

// A member makes those requests by itself that would mean something else at home.
func TestClients_OwnRequestsOfAMember(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "clients")
	for scene, stdout := range map[string]string{
		"own server":      "404 404\nends at home: false\n0 requests\n",
		"changed default": "ends at home: false\n1 requests\n",
	} {
		t.Run(scene, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Spread, r.Survive = []string{scene}, 2, []string{"main.worker"}, launch.SurviveOff
				r.execute()
				r.wantOutcome(outcome{stdout: stdout, stderr: ranElsewhere})
			})
		})
	}
}

// Each member sets up HTTP/2 for its own requests. If they did so at home, the second would log an error.
func TestClients_OwnRequestsOfTwoMembers(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "clients"), 1, func(r *run) {
		r.Args, r.Processes, r.Spread, r.Survive = []string{"own servers"}, 3, []string{"main.visitOwnServer"}, launch.SurviveOff
		r.execute()
		r.wantExit(0)
		if strings.Contains(r.stderr.String(), "HTTP/2") {
			r.fatalf("a member has not set up HTTP/2")
		}
	})
}
