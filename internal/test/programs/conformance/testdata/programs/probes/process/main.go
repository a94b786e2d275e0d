// The program changes its process in the way that the argument names, and every process looks at itself.
package main

import (
	"fmt"
	"os"
	"regexp"
	"syscall"
	"time"

	"corpus/internal/steps"
)

var home = os.Getpid()

func inMember(f func()) {
	for done := false; !done; {
		steps.InTurn(func() {
			if os.Getpid() != home {
				f()
				done = true
			}
		})
	}
}

// own returns what a line of a file in /proc/self says.
func own(file, pattern string) func() any {
	return func() any {
		text, err := os.ReadFile("/proc/self/" + file)
		if err != nil {
			panic(err)
		}
		return string(regexp.MustCompile(pattern).FindSubmatch(text)[1])
	}
}

func umask() {
	syscall.Umask(0o022)
	steps.Watch(own("status", `Umask:\s*(\d+)`),
		func() {},
		func() { fmt.Printf("%o\n", syscall.Umask(0o077)) },
		func() { fmt.Printf("%o\n", syscall.Umask(0o007)) },
		func() { syscall.RawSyscall(syscall.SYS_UMASK, 0o027, 0, 0) })
}

func limits() {
	set := func(soft, hard uint64) func() {
		return func() { fmt.Println(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: soft, Max: hard})) }
	}
	steps.Watch(own("limits", `Max open files\s*(\d+)`), set(200, 300), set(100, 300), set(400, 300), set(250, 250))
}

// users becomes nobody if it may. Without root the calls fail, and must change no process either.
func users() {
	const nobody = 65534
	ids := func() string {
		groups, _ := syscall.Getgroups()
		return fmt.Sprint(syscall.Getuid(), syscall.Geteuid(), syscall.Getgid(), syscall.Getegid(), groups)
	}

	for _, change := range []func() error{
		func() error { return syscall.Setresuid(-1, syscall.Getuid(), -1) },
		func() error { return syscall.Setgroups([]int{nobody}) },
		func() error { return syscall.Setgid(nobody) },
		func() error { return syscall.Setuid(nobody) },
	} {
		before := ids()
		var err error
		inMember(func() { err = change() })

		after := ids()
		steps.Together(4, func(int) {
			if got := ids(); got != after || err != nil && got != before {
				fmt.Println("a goroutine has", got, "and home has", after, "after", err)
			}
		})
	}
	fmt.Println(syscall.Setuid(0) != nil)
}

func main() {
	map[string]func(){
		"umask": umask, "limits": limits, "users": users,
		"AllThreadsSyscall": func() { syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_KEEPCAPS, 0, 0) },
		"Exec":              func() { inMember(func() { fmt.Println(); syscall.Exec("/bin/true", []string{"true"}, nil) }) },
		"dup3":              func() { inMember(func() { fmt.Println(); syscall.Dup3(2, 1, 0) }) },
		"ending":            ending,
		"anchor":            anchor,
		"busy":              busy,
		"iterator":          iterator,
		"names":             names,
		"sleepers":          func() { sleepers(0) },
		"sleepers, set up":  func() { sleepers(500 * time.Microsecond) },
		"unused":            func() { steps.Together(1, func(int) {}) },
	}[os.Args[1]]()
}
