// Command ordinary has the workloads of the rows about unchanged programs. It knows nothing of
// DistGear. It runs one workload, checks the result, and prints its figures as JSON.
//
//	ordinary -count 700 matrix-sum
package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
	"time"
)

// figures is the result of a workload.
type figures struct {
	Seconds   float64 `json:"seconds"`   // until main has the result
	Computing float64 `json:"computing"` // of those, within the goroutine
	Elsewhere float64 `json:"elsewhere"` // the share of the work that another process has done
	Steps     int     `json:"steps"`     // from calibrate
}

// A runner does some work and takes its time.
type runner func(work func()) figures

func main() {
	count := flag.Int("count", 1, "size of the workload")
	steps := flag.Int("steps", 1, "steps of one task")
	direct := flag.Bool("in-main", false, "compute without a goroutine")
	flag.Parse()

	run := inGoroutine
	if *direct {
		run = inMain
	}

	var f figures
	switch flag.Arg(0) {
	case "nothing":
	case "lock":
		f = lock(*count)
	case "lock-change":
		f = lockAndChange(*count)
	case "channel-buffered":
		f = stream(*count, 1024)
	case "channel-unbuffered":
		f = stream(*count, 0)
	case "matrix-sum":
		f = multiply(run, *count, sumInLocal)
	case "matrix-in-place":
		f = multiply(run, *count, sumInPlace)
	case "matrix-by-rows":
		f = multiply(run, *count, sumByRows)
	case "locals":
		f = locals(run, *count)
	case "json":
		f = recode(run, *count)
	case "calibrate":
		f.Steps = stepsPerMillisecond()
	case "tasks-goroutines":
		f = goroutinePerTask(*count, *steps)
	case "tasks-pool":
		f = pool(*count, *steps, 64)
	case "tasks-pool-unbuffered":
		f = pool(*count, *steps, 0)
	default:
		log.Fatalf("there is no workload %q", flag.Arg(0))
	}
	json.NewEncoder(os.Stdout).Encode(f)
}

func inMain(work func()) figures {
	start := time.Now()
	work()
	seconds := time.Since(start).Seconds()
	return figures{Seconds: seconds, Computing: seconds}
}

func inGoroutine(work func()) figures { return alongside(work, func() {}) }

// alongside runs work in a new goroutine and partner in the caller's, and waits for both.
func alongside(work, partner func()) figures {
	home, done := os.Getpid(), make(chan figures)
	start := time.Now()
	go func() {
		f := inMain(work)
		if os.Getpid() != home {
			f.Elsewhere = 1
		}
		done <- f
	}()

	partner()
	f := <-done
	f.Seconds = time.Since(start).Seconds()
	return f
}

func expect[T comparable](what string, got, want T) {
	if got != want {
		log.Fatalf("%s is %v, not %v", what, got, want)
	}
}
