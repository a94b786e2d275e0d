package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/cloud"
)

const cloudPrefix = "cloud-"

// inCloudVar marks the process that runs under cloudConditions.
const inCloudVar = "BENCH_IN_CLOUD"

// cloudDir has the servers' data. It is in memory, so that a sync takes only the time of
// cloudConditions, and three servers do not wait for one real disk.
const cloudDir = "/dev/shm"

var cloudConditions = cloud.Conditions{Sync: 2 * time.Millisecond, RoundTrip: time.Millisecond}

// cloudRows returns the rows that run under cloudConditions. Each repeats another row, with one
// server and with three.
func cloudRows() []row {
	originals := slices.Concat(sharedRows(), durableRows(), copiesRows())
	repeat := func(name, original, rival string, size spec, figure line) []row {
		r := originals[slices.IndexFunc(originals, func(r row) bool { return r.Name == original })]
		figure.bar.of = rival

		var both []row
		for _, servers := range []struct{ suffix, what string }{{"", "one server"}, {"-three", "three servers"}} {
			both = append(both, row{
				Name:  cloudPrefix + name + servers.suffix,
				What:  servers.what + ": as " + original,
				sides: []string{"distgear", rival},
				lines: []line{figure},
				size: func(quick bool) spec {
					if quick {
						return r.size(quick)
					}
					return size
				},
				trial: func(sp spec, o options) (map[string]float64, error) {
					sp.Row, sp.Three = original, servers.suffix != ""
					return r.trial(sp, o)
				},
			})
		}
		return both
	}
	latency := func(toMilliseconds float64) line {
		return line{value: "p50", What: "p50", Unit: "ms", scale: toMilliseconds, bar: bar{limit: 1.1, atMost: true}}
	}
	rate := func(value string, times float64) line { return line{value: value, Unit: "1/s", bar: bar{limit: times}} }
	busy := func(callers int) spec {
		return spec{Callers: callers, Warm: 500 * time.Millisecond, Window: 2 * time.Second}
	}
	shoppers := busy(64)
	shoppers.Count = 16

	return slices.Concat(
		repeat("store", "shared-map-latency", "etcd", spec{Callers: 1, Count: 200}, latency(1e-3)),
		repeat("lock", "shared-lock-latency", "etcd", spec{Callers: 1, Count: 100}, latency(1e-3)),
		repeat("steps", "durable-steps", "dbos", spec{Count: 20, Window: 5 * time.Second}, latency(1e-6)),
		repeat("write", "copies-write-latency", "redis", spec{Callers: 1, Count: 1, Warm: 200 * time.Millisecond, Window: time.Second}, latency(1e3)),
		repeat("stores", "shared-map", "etcd", busy(256), rate("rate", 8)),
		repeat("stores-many", "shared-map", "etcd", busy(2048), rate("rate", 8)),
		repeat("handoffs", "shared-handoff-fsync", "etcd", busy(16), rate("handoffs", 8)),
		repeat("runs", "durable-events", "dbos", busy(256), rate("rate", 8)),
		repeat("writes", "copies-write", "redis", shoppers, rate("rate", 1)),
	)
}

// runInCloud runs this program again with the same arguments, under cloudConditions.
func runInCloud(args []string, o options, stdout, stderr io.Writer) error {
	// The emulated network has no way out, so the go command must download its modules first.
	modules := []string{"."}
	if slices.Contains(o.Sides, "dbos") {
		modules = append(modules, "durable/dbos")
	}
	for _, dir := range modules {
		if out, err := exec.Command("go", "list", "-C", dir, "-deps", "./...").CombinedOutput(); err != nil {
			return fmt.Errorf("go list (run this in bench/): %w\n%s", err, out)
		}
	}

	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inCloudVar+"=1"), stdout, stderr
	return cloud.Run(cmd, cloudConditions)
}

// measureRoundTrip describes how long a round trip between two processes takes.
func measureRoundTrip() string {
	took, err := cloud.MeasureRoundTrip(context.Background(), "127.0.0.1")
	if err != nil {
		return err.Error()
	}
	return "p50 " + formatNumber(float64(took.Microseconds())) + " µs"
}
