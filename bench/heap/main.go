// Command heap has the workloads of the rows about what each process gets and holds. It imports only
// the standard library, and main.serve must be spread.
//
//	heap PROCESSES
//
// It prints a line of JSON when it has a goroutine in each process. For each line "STEP BYTES" on its
// standard input it runs that step, checks the result, and prints the figures.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type figures map[string]float64

// A process runs the functions that are sent to it. A go statement for each function would not do:
// it cannot choose its process, and would take its data to a wrong one.
type process struct {
	pid  int
	jobs chan func()
}

// A program is the state between steps. No job may refer to it, and it is no package-level variable:
// a member would then reach all data.
type program struct {
	processes []process // home is first, and the latest member last

	arrays [][]uint64
	large  []*largeNode
	small  []*smallNode
}

func main() {
	log.SetFlags(0)
	count, err := strconv.Atoi(os.Args[len(os.Args)-1])
	if err != nil || count < 2 {
		log.Fatal("usage: heap PROCESSES, at least 2")
	}

	p := &program{}
	for range count {
		p.addProcess()
	}
	steps := map[string]func(bytes int) figures{
		"fill": p.fillOne, "fill-parts": p.fillParts, "keep": p.keep,
		"share-small": p.shareSmall, "share": p.share, "join": p.join,
	}

	reply(nil)
	for {
		var step string
		var bytes int
		if _, err := fmt.Scan(&step, &bytes); err != nil {
			return
		}
		if steps[step] == nil {
			log.Fatalf("there is no step %q", step)
		}

		start := time.Now()
		f := steps[step](bytes)
		f["seconds"] = time.Since(start).Seconds()
		f["home"], f["launcher"] = peak(os.Getpid()), peak(os.Getppid())
		for _, member := range p.processes[1:] {
			f["member"] = max(f["member"], peak(member.pid))
		}
		reply(f)
	}
}

// addProcess starts goroutines until one runs in a further process. The first must be home.
func (p *program) addProcess() {
	for ; ; time.Sleep(time.Millisecond) {
		pids, jobs := make(chan int), make(chan func())
		go serve(pids, jobs)

		pid := <-pids
		known := slices.ContainsFunc(p.processes, func(other process) bool { return other.pid == pid })
		if !known && (len(p.processes) > 0 || pid == os.Getpid()) {
			p.processes = append(p.processes, process{pid, jobs})
			return
		}
		close(jobs)
	}
}

func serve(pids chan<- int, jobs <-chan func()) {
	pids <- os.Getpid()
	for job := range jobs {
		job()
	}
}

// start begins a job in the process, and counts it in running.
func (p process) start(running *sync.WaitGroup, job func()) {
	running.Add(1)
	p.jobs <- func() {
		defer running.Done()
		if job(); os.Getpid() != p.pid {
			log.Fatal("a job has ended in another process")
		}
	}
}

// run runs a job in the process, and returns the seconds that it took together with moving its data.
func (p process) run(job func()) float64 {
	var running sync.WaitGroup
	start := time.Now()
	p.start(&running, job)
	running.Wait()
	return time.Since(start).Seconds()
}

// peak returns the most memory that a process has had, in bytes.
func peak(pid int) (bytes float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err == nil {
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(rest, &bytes)
	}
	if err != nil {
		log.Fatal(err)
	}
	return bytes * 1024
}

func reply(f figures) {
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"Values": f}); err != nil {
		log.Fatal(err)
	}
}
