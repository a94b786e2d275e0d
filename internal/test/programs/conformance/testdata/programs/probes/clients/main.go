// Clients has workers that use main's HTTP client. Its argument is a pool, or a scene in which a worker kills its member.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var (
	home     = os.Getpid()
	address  string
	client   = &http.Client{Transport: new(http.Transport), Timeout: time.Hour}
	watchdog = time.NewTimer(time.Hour)
	requests atomic.Int64
	notes    = []string{"first"}
	notesMu  sync.Mutex
	pages    = map[string]bool{"/a": true}

	numbers, sums = make(chan int, 1), make(chan int, 1)
)

func main() {
	address = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		io.WriteString(w, "answer")
	})).Listener.Addr().String()

	switch scene := os.Args[1]; scene {
	case "heavy":
		pool(64, 3_000_000)
	case "light":
		pool(600, 0)
	case "joins":
		awaitMember()
	case "database":
		useDatabase(os.Args[2])
	case "undo":
		undoChange(os.Args[2])
	case "helpers":
		runHelpers(os.Args[2])
	case "ticker":
		done := make(chan struct{})
		go workerWithTimer(done)
		<-done
		fmt.Println(requests.Load(), "requests")
	case "own servers":
		for members, pids := map[int]bool{}, make(chan int); len(members) < 2; delete(members, home) {
			go visitOwnServer(pids)
			members[<-pids] = true
		}
	case "served":
		done := make(chan struct{})
		go worker(scenes[scene], done)
		for job := range 50 {
			time.Sleep(time.Millisecond) // home serves only operations that do not follow each other quickly
			numbers <- job
			<-sums
		}
		close(numbers)
		<-done
		fmt.Println(requests.Load(), "requests")
	default:
		done := make(chan struct{})
		go worker(scenes[scene], done)
		<-done
		fmt.Println(requests.Load(), "requests")
	}
}

// pool prints whether a fifth of the jobs or more have run in members.
func pool(count, rounds int) {
	jobs := make(chan int, count)
	for job := range count {
		jobs <- job
	}
	close(jobs)

	var away atomic.Int64
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for job := range jobs {
				get(fmt.Sprint("/", compute(uint64(job)+1, rounds)))
				if os.Getpid() != home {
					away.Add(1)
				}
			}
		})
	}
	workers.Wait()
	fmt.Println(requests.Load(), "requests; members have their share:", away.Load() >= int64(count)/5)
}

// awaitMember has workers that use the client and a ticker at home, until one of them does so in a member.
func awaitMember() {
	ticker := time.NewTicker(time.Millisecond)
	var hasMoved atomic.Bool
	var begun, workers sync.WaitGroup
	for range 4 {
		begun.Add(1)
		workers.Go(func() {
			get("/")
			for begun.Done(); !hasMoved.Load(); {
				<-ticker.C
				get(fmt.Sprint("/", compute(1, 3_000_000)))
				if os.Getpid() != home {
					hasMoved.Store(true)
				}
			}
		})
	}

	begun.Wait()
	fmt.Println("all have made requests")
	workers.Wait()
	fmt.Println("a worker has moved")
}

func visitOwnServer(pids chan int) {
	own := httptest.NewServer(http.NotFoundHandler())
	must(http.Get(own.URL)).Body.Close()
	own.Close()
	pids <- os.Getpid()
}

func compute(x uint64, rounds int) uint64 {
	for range rounds {
		x ^= x<<13 ^ x>>7
	}
	return x
}

func worker(scene func(), done chan struct{}) {
	runtime.KeepAlive(client)
	scene()
	fmt.Println("ends at home:", os.Getpid() == home)
	close(done)
}

// workerWithTimer leads to a timer and to no client. Only its second helper takes it home.
func workerWithTimer(done chan struct{}) {
	runtime.KeepAlive(watchdog)
	var helpers sync.WaitGroup
	helpers.Go(func() {})
	helpers.Wait()
	fmt.Println("computes at home:", os.Getpid() == home)

	helpers.Go(func() { must(http.Get("http://" + address)).Body.Close() })
	helpers.Wait()
	fmt.Println("ends at home:", os.Getpid() == home)
	close(done)
}

// getBesideHelper makes a request while a helper has the caller's private objects.
func getBesideHelper() {
	parts := make(chan []int)
	go func() { <-parts }()
	get("/")
	die()
	close(parts)
}

type wrapper struct{ http.RoundTripper }

var scenes = map[string]func(){
	"open body": func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		response := must(client.Do(must(http.NewRequestWithContext(ctx, "GET", "http://"+address, nil))))
		defer response.Body.Close()
		rand.Text() // which sets a timer at its first use
		die()
		fmt.Println(string(must(io.ReadAll(response.Body))))
	},
	"costly": func() {
		private := make([]*int, 10_000)
		for i := range private {
			private[i] = &i
		}
		for range 40 {
			get("/")
		}
		die()
		runtime.KeepAlive(private)
	},
	"results": func() {
		answer := get("/")
		notesMu.Lock()
		pages[answer] = true
		notesMu.Unlock()
		die()
		fmt.Println(pages)
	},
	"wrapper": func() {
		wrapped := &http.Client{Transport: wrapper{client.Transport}, Timeout: time.Hour}
		must(wrapped.Get("http://" + address)).Body.Close()
		die()
	},
	"own server": func() {
		own := httptest.NewServer(http.NotFoundHandler())
		defer own.Close()
		fmt.Println(must(own.Client().Get(own.URL)).StatusCode, must(http.Get(own.URL)).StatusCode)
	},
	"changed default": func() {
		http.DefaultTransport.(*http.Transport).DialContext = func(_ context.Context, network, _ string) (net.Conn, error) {
			return net.Dial(network, address)
		}
		must(http.Get("http://127.0.0.1:0")).Body.Close()
	},

	// In these the worker could take no checkpoint.
	"map": func() {
		for page := range pages {
			get(page)
			die()
		}
	},
	"deadline": func() {
		for page := range pages {
			_, cancel := context.WithTimeout(context.Background(), time.Hour)
			get(page)
			die()
			cancel()
		}
	},
	"reset": func() {
		for page := range pages {
			watchdog.Reset(time.Hour)
			get(page)
			die()
		}
	},
	"late": func() {
		for range 20 {
			get("/")
		}
		for page := range pages {
			get(page)
			die()
		}
	},
	"written": func() {
		notes = append(notes, "second")
		for page := range pages {
			get(page)
			die()
		}
		fmt.Println(notes)
	},
	"lock": func() {
		for range pages {
			notesMu.Lock()
			get("/")
			die()
			notesMu.Unlock()
		}
	},
	"print": func() {
		runtime.LockOSThread()
		fmt.Println("locked")
		get("/")
		die()
	},
	"signal": func() {
		notes[0] += " changed"
		must(0, syscall.Kill(home, syscall.SIGWINCH))
		die()
		get("/")
		fmt.Println(notes)
	},
	"served": func() {
		sum := 0
		for job := range numbers {
			if sum += job; job == 40 {
				must(0, syscall.Kill(home, syscall.SIGWINCH))
				die()
			}
			sums <- sum
		}
		get("/")
		fmt.Println(sum)
	},
	"address": func() {
		defer must(net.DialTCP("tcp", nil, must(net.ResolveTCPAddr("tcp", address)))).Close()
		get("/")
		die()
	},
	"helper": func() {
		var helper sync.WaitGroup
		answers := make(chan string, 1)
		helper.Go(func() {
			answers <- get("/")
			die()
		})
		helper.Wait()
	},
	"beside": getBesideHelper,
	"in range": func() {
		notes[0] += " changed"
		for range pages {
			getBesideHelper()
		}
		fmt.Println(notes)
	},
	"stored": func() {
		notesMu.Lock()
		for page := range pages {
			pages[page] = !pages[page]
			get(page)
			die()
		}
		notesMu.Unlock()
		fmt.Println(pages)
	},
	"pipe": func() {
		body, w := io.Pipe()
		go func() {
			io.WriteString(w, "body")
			w.Close()
		}()
		must(client.Post("http://"+address, "", body)).Body.Close()
		die()
	},
	"socket": func() {
		defer must(net.Dial("tcp", address)).Close()
		get("/")
		die()
	},
	"child": func() {
		must(exec.Command("true").Output())
		die()
		get("/")
	},
	"timer": func() {
		defer time.AfterFunc(time.Hour, func() {}).Stop()
		get("/")
		die()
	},
	"iterator": func() {
		_, stop := iter.Pull(slices.Values([]int{1}))
		defer stop()
		get("/")
		die()
	},
}

func get(page string) string {
	response := must(client.Get("http://" + address + page))
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

// die kills the process, unless that is home.
func die() {
	if os.Getpid() != home {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
