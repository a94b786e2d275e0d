// Command statememory measures the memory of a hub that keeps the sessions of copies. The hub has a directory and default
// settings. It needs Linux.
//
//	go run ./statememory -sessions 1000000                    # filled, exported, imported, and after a restart
//	go run ./statememory -churn -sessions 5000000 -size 64    # they come and go at three copies, and 2 000 are alive
//
// Memory is the peak of the resident set, which the kernel keeps, since the row before. Disk is the peak of the hub's
// directory, with the files that have no name.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"
)

const (
	batch = 500 // sessions in one request
	alive = 2000

	// visitsOfBatch is the number of sessions of each batch that a second copy uses, so that their locks move.
	visitsOfBatch = 2
)

func main() {
	var s site
	churns := flag.Bool("churn", false, "let the sessions come and go")
	flag.IntVar(&s.sessions, "sessions", 1_000_000, "`number` of sessions, a multiple of 5000")
	flag.IntVar(&s.size, "size", 1024, "`bytes` of a session")
	flag.StringVar(&s.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.StringVar(&s.tool, "distgear", "", "`file` of the command (default: it is built)")
	flag.StringVar(&s.server, "server", "", "`file` of the woven server (default: it is built)")
	flag.BoolVar(&s.isVerbose, "v", false, "show the hub's log")
	flag.Parse()

	measure := s.measureMany
	if *churns {
		measure = s.measureChurn
	}
	err := errors.New("-sessions must be a positive multiple of 5000")
	if s.sessions > 0 && s.sessions%(10*batch) == 0 {
		err = s.run(context.Background(), measure)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "statememory:", err)
		os.Exit(1)
	}
}

// measureMany takes one state through its life. The hub has no other at any time.
func (s *site) measureMany(ctx context.Context) error {
	file := filepath.Join(s.dir, "sessions.jsonl")
	steps := []struct {
		what string
		run  func() error
	}{
		{"a copy makes them", func() error { return s.fill(ctx) }},
		{"another changes some, and the hub collects", func() error { return s.visitSome(ctx) }},
		{"export", func() error { return s.shell(ctx, `"$0" state export sessions >"$1"`, file) }},
		{"drop and import", func() error {
			return s.shell(ctx, `"$0" state drop sessions && "$0" state import sessions <"$1"`, file)
		}},
		{"the hub is killed, and starts", func() error { kill(s.hub); return s.startHub(ctx) }},
		{"a copy changes some, and the hub collects", func() error { return s.visitSome(ctx) }},
	}

	fmt.Println("| step | sessions | seconds | CPU of the hub, s | hub, MiB | hub / content |")
	fmt.Println("|---|---|---|---|---|---|")
	for _, step := range steps {
		began, hub, cpu := time.Now(), s.hub, cpuSeconds(s.hub)
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
		took := time.Since(began)
		if s.hub != hub {
			cpu = 0
		}

		// A snapshot or a collection may outlast the step that has caused it.
		s.awaitQuiet()
		peak := takePeak(s.hub)
		fmt.Printf("| %s | %d | %.1f | %.1f | %d | %.2f |\n", step.what, s.sessions, took.Seconds(), cpuSeconds(s.hub)-cpu, peak>>20,
			float64(peak)/float64(s.sessions*s.size))
	}
	return nil
}

func (s *site) fill(ctx context.Context) error {
	c, err := s.startCopy(ctx, "DISTGEAR_MEMORY=160MiB")
	if err != nil {
		return err
	}
	defer c.stop()

	for first := 0; first < s.sessions && err == nil; first += batch {
		err = c.request("add", first, batch, first+batch)
	}
	return err
}

// visitSome changes a five-hundredth of the sessions, at random. The end of its copy makes the hub collect the whole state.
func (s *site) visitSome(ctx context.Context) error {
	const together = 10

	c, err := s.startCopy(ctx)
	if err != nil {
		return err
	}
	defer c.stop()

	for i := 0; i < s.sessions/500/together && err == nil; i++ {
		err = c.request("visit", rand.IntN(s.sessions-together), together, s.sessions)
	}
	return err
}

// measureChurn prints a row for each tenth of the sessions.
func (s *site) measureChurn(ctx context.Context) (err error) {
	var copies [3]*serving
	for i := range copies {
		if copies[i], err = s.startCopy(ctx); err != nil {
			return err
		}
	}

	fmt.Println("| sessions so far | seconds | CPU of the hub, s | hub, MiB | disk, MiB | largest copy, MiB |")
	fmt.Println("|---|---|---|---|---|---|")
	began, cpu, disk := time.Now(), cpuSeconds(s.hub), int64(0)
	for first := 0; first < s.sessions; first += batch {
		// A batch is deleted by the copy that has made it.
		turn := first % alive / batch
		maker, visitor := copies[turn%len(copies)], copies[(turn+1)%len(copies)]
		length := min(first+batch, alive)
		if first >= alive {
			err = maker.request("delete", first-alive, batch, alive-batch)
		}
		if err := errors.Join(err, maker.request("add", first, batch, length), visitor.request("visit", first, visitsOfBatch, length)); err != nil {
			return err
		}
		if turn == 0 {
			disk = max(disk, s.diskBytes())
		}

		if made := first + batch; made%(s.sessions/10) == 0 {
			largest := max(takePeak(copies[0].cmd), takePeak(copies[1].cmd), takePeak(copies[2].cmd))
			fmt.Printf("| %d | %.1f | %.1f | %d | %d | %d |\n", made, time.Since(began).Seconds(), cpuSeconds(s.hub)-cpu, takePeak(s.hub)>>20, disk>>20, largest>>20)
			began, cpu, disk = time.Now(), cpuSeconds(s.hub), 0
		}
	}
	return nil
}
