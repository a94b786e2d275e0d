package main

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"text/template"
	"time"
)

var (
	errands = make(chan func()) // main runs each, and answers on done
	done    = make(chan bool)
	server  string // the address of main's HTTP server
	client  = &http.Client{Timeout: time.Hour}

	rawCall = syscall.Syscall
	guard   sync.Mutex
)

// play runs a scene in a goroutine, which begins in a member. The file "data" holds "abcdef".
func play(scene func()) {
	check(os.WriteFile("data", []byte("abcdef"), 0o600))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server = listener.Addr().String()

	go actor(scene)
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "answer") }))
	for errand := range errands {
		errand()
		done <- true
	}
}

func actor(scene func()) {
	synchronise()
	scene()
	close(errands)
}

func inMain(errand func()) {
	errands <- errand
	<-done
}

// synchronise returns when the hub has a checkpoint of the goroutine, if it can take one.
func synchronise() { inMain(func() {}) }

// die kills each member in which the goroutine gets here, so it returns at home.
func die() {
	if os.Getpid() != home {
		check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
	}
}

func dieAfterCheckpoint() {
	synchronise()
	die()
}

func openHalfRead() *os.File {
	f := must(os.Open("data"))
	must(f.Read(make([]byte, 3)))
	return f
}

func printRest(r io.Reader) { fmt.Println(string(must(io.ReadAll(r)))) }

func fetch() string {
	response := must(http.Get("http://" + server))
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

// replaceWhileWaiting has main replace the file and kill the member, after the goroutine's last checkpoint.
func replaceWhileWaiting() {
	pid := os.Getpid()
	errands <- func() {
		check(os.Remove("data"))
		check(os.WriteFile("data", []byte("uvwxyz"), 0o600))
		check(syscall.Kill(pid, syscall.SIGKILL))
	}
	for os.Getpid() == pid {
		time.Sleep(time.Hour)
	}
	<-done
}

var scenes = map[string]func(){
	"reader": func() {
		f := openHalfRead()
		inMain(func() { check(os.Chdir("/")) })
		die()
		printRest(f)
	},
	"empty at first": func() {
		check(os.WriteFile("data", nil, 0o600))
		f := must(os.Open("data"))
		check(os.WriteFile("data", []byte("abcdef"), 0o600))
		must(f.Seek(1, io.SeekStart))
		must(f.Read(make([]byte, 2)))
		f.Seek(-9, io.SeekCurrent) // which fails
		dieAfterCheckpoint()
		printRest(f)
	},
	"sought data": func() {
		const seekData = 3
		f := openHalfRead()
		must(f.Seek(1, seekData))
		must(f.Read(make([]byte, 2)))
		dieAfterCheckpoint()
		printRest(f)
	},
	"rewound folder": func() {
		folder := must(os.Open("."))
		defer folder.Close()
		must(folder.ReadDir(0))
		must(folder.Seek(0, io.SeekStart))
		dieAfterCheckpoint()
	},
	"duplicate in a lost member": closeAfterLoss,
	"named pipe":                 openNamedPipe,
	"lock of main and a loss":    func() { readLockedFile(dieAfterCheckpoint) },
	"lock of main and a move":    func() { readLockedFile(drain) },
	"closed during a read":       readWhileClosing,
	"removed by itself": func() {
		f := openHalfRead()
		check(os.Remove("data"))
		dieAfterCheckpoint()
		printRest(f)
		check(f.Close())
	},
	"replaced and read": func() {
		f := openHalfRead()
		replaceWhileWaiting()
		printRest(f)
	},
	"replaced and closed": func() {
		f := openHalfRead()
		replaceWhileWaiting()
		fmt.Println(f.Close())
	},
	"never closed": func() {
		printRest(openHalfRead())
		dieAfterCheckpoint()
	},
	"handed over": func() {
		f := openHalfRead()
		inMain(func() { records = f })
		die()
	},
	"handed over and closed": func() {
		f := openHalfRead()
		inMain(func() {
			printRest(f)
			check(f.Close())
		})
		dieAfterCheckpoint()
		fmt.Println(f.Close())
	},
	"half listed": func() {
		folder := must(os.Open("."))
		defer folder.Close()
		must(folder.ReadDir(1))
		dieAfterCheckpoint()
	},
	"raw descriptor": func() {
		defer syscall.Close(must(syscall.Open("data", syscall.O_RDONLY, 0)))
		dieAfterCheckpoint()
	},
	"working directory": func() {
		check(os.Chdir("."))
		die()
	},
	"raw change": func() {
		check(syscall.Mkdir("folder", 0o700))
		die()
	},
	"raw call": func() {
		syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		synchronise()
		syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		die()
	},
	"raw call by value": func() {
		rawCall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		die()
	},
	"raw call by reflection": func() {
		zero := reflect.ValueOf(uintptr(0))
		reflect.ValueOf(rawCall).Call([]reflect.Value{reflect.ValueOf(uintptr(syscall.SYS_SCHED_YIELD)), zero, zero, zero})
		die()
	},
	"earlier wrapped call": func() {
		rawCall = func(trap, a, b, c uintptr) (uintptr, uintptr, syscall.Errno) { return syscall.Syscall(trap, a, b, c) }
		rawCall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		dieAfterCheckpoint()
	},
	"finalizer with a lock": func() {
		runtime.SetFinalizer(new([4]int), func(*[4]int) {
			guard.Lock()
			defer guard.Unlock()
			time.Sleep(time.Hour)
		})
		for guard.TryLock() {
			guard.Unlock()
			runtime.GC()
		}
		dieAfterCheckpoint()
	},
	"template with a method": func() {
		check(template.Must(template.New("").Parse("{{.Hours}}\n")).Execute(os.Stdout, time.Hour))
		dieAfterCheckpoint()
	},
	"unknown descriptor": func() {
		syscall.Syscall(syscall.SYS_EVENTFD2, 0, 0, 0)
		dieAfterCheckpoint()
	},
	"locked": func() {
		f := must(os.Create("lock"))
		defer f.Close()
		check(syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
		dieAfterCheckpoint()
	},
	"descriptor": func() {
		f := must(os.OpenFile("new", os.O_RDWR|os.O_CREATE, 0o400))
		must(f.WriteString("a"))
		must(syscall.Write(int(f.Fd()), []byte("b")))
		check(syscall.Flock(int(f.Fd()), syscall.LOCK_EX))
		child := exec.Command("printf", "c")
		child.Stdout = f
		check(child.Run())
		must(f.WriteString("d"))

		inMain(func() {
			other := must(os.Open("new"))
			tryLock := func() bool { return syscall.Flock(int(other.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil }
			fmt.Println(tryLock(), f.Close(), tryLock())
			printRest(other)
		})
		dieAfterCheckpoint()
	},
	"mapped": func() {
		f := must(os.OpenFile("data", os.O_RDWR, 0))
		memory := must(syscall.Mmap(int(f.Fd()), 0, 6, syscall.PROT_WRITE, syscall.MAP_SHARED))
		check(f.Close())
		synchronise()
		memory[3]++
		check(syscall.Munmap(memory))
		dieAfterCheckpoint()
		printRest(openHalfRead())
	},
	"small writes": func() {
		f := must(os.Create("new"))
		for range 20_000 {
			must(f.WriteString("x"))
		}
		fmt.Println(f.Close(), must(os.Stat("new")).Size())
	},
	"local folder": func() {
		check(os.Mkdir("scratch", 0o700))
		dieAfterCheckpoint()
	},
	"request": func() {
		answer := fetch()
		die()
		fmt.Println(answer)
	},
	"request with a timeout": func() {
		for range 2 {
			synchronise()
			ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
			request := must(http.NewRequestWithContext(ctx, "POST", "http://"+server, strings.NewReader("question")))
			response := must(client.Do(request))
			must(io.ReadAll(response.Body))
			check(response.Body.Close())
			cancel()
		}
		die()
	},
	"earlier request": func() {
		fmt.Println(fetch())
		dieAfterCheckpoint()
	},
	"second request": func() {
		fetch()
		synchronise()
		fetch()
		die()
	},
	"handler": func() {
		handler := func(http.ResponseWriter, *http.Request) {
			check(syscall.Mkdir("once", 0o700))
			die()
		}
		http.TimeoutHandler(http.HandlerFunc(handler), time.Hour, "").ServeHTTP(httptest.NewRecorder(), new(http.Request))
	},
	"earlier handler": func() {
		handler := func(http.ResponseWriter, *http.Request) { check(syscall.Mkdir("once", 0o700)) }
		http.TimeoutHandler(http.HandlerFunc(handler), time.Hour, "").ServeHTTP(httptest.NewRecorder(), new(http.Request))
		dieAfterCheckpoint()
	},
	"server": func() {
		handler := func(http.ResponseWriter, *http.Request) { check(os.Mkdir("once", 0o700)) }
		must(http.Get(httptest.NewServer(http.HandlerFunc(handler)).URL))
		die()
	},
	"body that changes a file": func() {
		check(must(http.Post("http://"+server, "text/plain", folderMaker{})).Body.Close())
	},
	"dialer that changes a file": func() {
		dial := func(_ context.Context, network, address string) (net.Conn, error) {
			check(os.Mkdir("once", 0o700))
			die()
			return net.Dial(network, address)
		}
		client := http.Client{Transport: &http.Transport{DialContext: dial}}
		check(must(client.Get("http://" + server)).Body.Close())
	},
	"iterator that changes a file": func() {
		next, stop := iter.Pull(func(yield func(error) bool) { yield(os.Mkdir("once", 0o700)) })
		defer stop()
		err, _ := next()
		check(err)
		die()
	},
	"finalizer that changes a file": func() { dieAfterFinalizer(func() { check(os.Mkdir("once", 0o700)) }) },
	"finalizer with a socket":       func() { dieAfterFinalizer(func() { must(net.Dial("tcp", server)) }) },
	"connection": func() {
		defer must(net.Dial("tcp", server)).Close()
		dieAfterCheckpoint()
	},
	"child": func() {
		text := must(exec.Command("echo", "text").Output())
		die()
		fmt.Print(string(text))
	},
	"earlier child": func() {
		check(exec.Command("mkdir", "once").Run())
		dieAfterCheckpoint()
	},
}

// A folderMaker is the body of a request, which a goroutine of the transport reads.
type folderMaker struct{}

func (folderMaker) Read([]byte) (int, error) {
	check(os.Mkdir("once", 0o700))
	die()
	return 0, io.EOF
}

// dieAfterFinalizer changes nothing that is shared.
func dieAfterFinalizer(effect func()) {
	var hasRun atomic.Bool
	runtime.SetFinalizer(new([4]int), func(*[4]int) {
		effect()
		hasRun.Store(true)
	})
	for !hasRun.Load() {
		runtime.GC()
	}
	die()
}
