package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"corpus/internal/steps"
)

const page = 64 << 10 // a multiple of every size of a page

// mapReadOnly maps a file whose descriptor it does not keep.
func mapReadOnly(name string, size, flags int) []byte {
	f := must(os.Open(name))
	defer f.Close()
	return must(syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ, flags))
}

// mapText makes a file of two pages that repeat a word of four letters, and maps it.
func mapText(name, word string, flags int) []byte {
	check(os.WriteFile(name, []byte(strings.Repeat(word, 2*page/len(word))), 0o600))
	return mapReadOnly(name, 2*page, flags)
}

func addressOf(b []byte) uintptr { return uintptr(unsafe.Pointer(&b[0])) }

// look reads the start of each page in three goroutines. It prints what they find, and whether a member has
// had any. Each instance has a go statement of its own, so a verdict on one does not hold for another.
func look[site any](mapped []byte) {
	found, away := map[string]bool{}, false
	for range 3 {
		done := make(chan bool)
		go func() {
			found[string(mapped[:4])+" "+string(mapped[len(mapped)-page:][:4])] = true
			done <- os.Getpid() != home
		}()
		away = <-done || away
	}
	fmt.Println(found, away)
}

// reader returns a function with which one goroutine in a member calls f. That has had an effect, and so cannot
// start again at home.
func reader(f func()) (call func()) {
	for {
		asked, done := make(chan bool), make(chan bool)
		go func() {
			isAway := alone || os.Getpid() != home
			for done <- isAway; isAway && <-asked; done <- true {
				f()
			}
		}()
		if <-done {
			return func() { asked <- true; <-done }
		}
	}
}

// worker is reader for a goroutine that may stay at home. It tries to get one into a member.
func worker(f func()) (call func()) {
	for attempt := 1; ; attempt++ {
		asked, done := make(chan bool), make(chan bool)
		go func() {
			stays := attempt == 4 || os.Getpid() != home
			for done <- stays; stays && <-asked; done <- true {
				f()
			}
		}()
		if <-done {
			return func() { asked <- true; <-done }
		}
	}
}

// pool gives a worker that leads to one mapping two more: over a channel, and through shared memory.
func pool() {
	held, jobs := mapText("first", "one.", syscall.MAP_SHARED), make(chan []byte, 1)
	work := worker(func() { fmt.Println(string(held[:4]), string((<-jobs)[:4]), os.Getpid() != home) })
	jobs <- mapText("second", "two.", syscall.MAP_SHARED)
	work()

	held = mapText("third", "end.", syscall.MAP_SHARED)
	jobs <- held
	work()
}

// rewritten changes mapped files after members have read them, in each way that there is.
func rewritten() {
	first := mapText("first", "old.", syscall.MAP_SHARED)
	look[[1]int](first)
	must(must(os.OpenFile("first", os.O_WRONLY, 0)).WriteAt([]byte("new."), page))
	look[[1]int](first)

	private := mapText("private", "old.", syscall.MAP_PRIVATE)
	look[[2]int](private)
	inMember(func() { must(must(os.OpenFile("private", os.O_WRONLY, 0)).WriteString("far.")) })
	look[[2]int](private)

	third := mapText("third", "old.", syscall.MAP_SHARED)
	look[[3]int](third)
	shell := must(syscall.ForkExec("/bin/sh", []string{"sh", "-c", "printf kid. 1<>third"}, nil))
	must(syscall.Wait4(shell, nil, 0, nil))
	look[[3]int](third)

	// Only a writable mapping keeps this file open.
	fourth := mapText("fourth", "old.", syscall.MAP_SHARED)
	f := must(os.OpenFile("fourth", os.O_RDWR, 0))
	writable := must(syscall.Mmap(int(f.Fd()), 0, page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
	check(f.Close())
	look[[4]int](fourth)
	copy(writable, "mem.")
	look[[4]int](fourth)
}

// rewrittenUnderReader changes a mapped file while a worker has it. The open must neither wait nor fail.
func rewrittenUnderReader() {
	mapped := mapText("data", "old.", syscall.MAP_SHARED)
	read := worker(func() { fmt.Println(string(mapped[:4]), os.Getpid() != home) })
	read()
	must(must(os.OpenFile("data", os.O_WRONLY|syscall.O_NONBLOCK, 0)).WriteString("new."))
	read()
}

var current []byte

// replaced lets a variable lead to another mapping for each round of one go statement.
func replaced() {
	for _, word := range []string{"one.", "two.", "end."} {
		current = mapText(word, word, syscall.MAP_SHARED)
		read := worker(func() { fmt.Println(string(current[page:][:4])) })
		read()
		check(syscall.Munmap(current))
	}
}

// children has a goroutine in a member start others, which read its mapping when it is too late to start again.
func children() {
	mapped := mapText("data", "text", syscall.MAP_SHARED)
	worker(func() {
		for range 3 {
			done := make(chan bool)
			go func() {
				fmt.Print("read ")
				fmt.Println(string(mapped[:4]))
				done <- true
			}()
			<-done
		}
	})()
}

// keysIn fills a map with strings that lie in a mapping.
func keysIn(mapped []byte, counts map[string]int) map[string]int {
	for length := 1; length <= 20; length++ {
		counts[unsafe.String(&mapped[0], length)] = length
	}
	return counts
}

// sumOf uses a map without a look at its keys.
func sumOf(counts map[string]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

// bothKinds returns a mapping that members may have, and one that only home has.
func bothKinds() [][]byte {
	writable := must(syscall.Mmap(-1, 0, page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE))
	return [][]byte{mapText("data", "text", syscall.MAP_SHARED), writable}
}

var forgotten []map[string]int

// lostKeys keeps maps whose keys have been unmapped.
func lostKeys() {
	// No goroutine uses these, but the first that travels takes all variables along.
	for _, mapped := range bothKinds() {
		forgotten = append(forgotten, keysIn(mapped, map[string]int{}))
		check(syscall.Munmap(mapped))
	}

	// A member has this map, and has yet to hear of the keys.
	var shared map[string]int
	show := reader(func() { fmt.Println(len(shared), sumOf(shared)) })
	for _, mapped := range bothKinds() {
		shared = map[string]int{}
		show()
		keysIn(mapped, shared)
		check(syscall.Munmap(mapped))
		show()
	}

	// Goroutines that use a private one run at home.
	mapped := bothKinds()[0]
	private := keysIn(mapped, map[string]int{})
	check(syscall.Munmap(mapped))
	for range 3 {
		steps.InTurn(func() { fmt.Println(len(private), sumOf(private)) })
	}
	fmt.Println(sumOf(forgotten[0]), sumOf(forgotten[1]))
}

// lateKeys unmaps the keys of a shared map, and prints a line at which the test starts the second member.
func lateKeys() {
	mapped := bothKinds()[0]
	counts, sums := keysIn(mapped, map[string]int{}), map[int]int{}
	add := func() { sums[os.Getpid()] = sumOf(counts) }
	inMember(add)
	check(syscall.Munmap(mapped))
	fmt.Println("ready")

	for len(sums) < 2 {
		inMember(add)
		time.Sleep(time.Millisecond)
	}
	for _, sum := range sums {
		fmt.Println(sum)
	}
}

// withdrawn changes mappings that members have had, so that they differ from their files.
func withdrawn() {
	const mayMove, toFixedAddress = 1, 2
	remap := func(b []byte, size int, flags, to uintptr) []byte {
		address, _, errno := syscall.Syscall6(syscall.SYS_MREMAP, addressOf(b), uintptr(len(b)), uintptr(size), flags, to, 0)
		if errno != 0 {
			panic(errno)
		}
		return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), size)
	}

	mapped := mapText("protected", "old.", syscall.MAP_PRIVATE)
	check(syscall.Mprotect(mapped, syscall.PROT_READ))
	look[[1]int](mapped)
	check(syscall.Mprotect(mapped[page:], syscall.PROT_READ|syscall.PROT_WRITE))
	copy(mapped[page:], "new.")
	look[[1]int](mapped)

	mapText("grown", "big.", syscall.MAP_SHARED)
	mapped = mapReadOnly("grown", page, syscall.MAP_SHARED)
	look[[2]int](mapped)
	look[[2]int](remap(mapped, 2*page, mayMove, 0))

	mapped = mapText("covered", "old.", syscall.MAP_SHARED)
	look[[3]int](mapped)
	cover := must(syscall.Mmap(-1, 0, page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE))
	copy(cover, "top.")
	remap(cover, page, mayMove|toFixedAddress, addressOf(mapped))
	look[[3]int](mapped)
}

// withdrawnUnderReader withdraws a mapping from a member whose goroutine then uses it.
func withdrawnUnderReader(use func([]byte)) func() {
	return func() {
		mapped := mapText("data", "old\n", syscall.MAP_PRIVATE)
		read := worker(func() { use(mapped[:4]) })
		read()
		check(syscall.Mprotect(mapped, syscall.PROT_READ|syscall.PROT_WRITE))
		copy(mapped, "new\n")
		read()
	}
}

func printBytes(b []byte) { fmt.Print(string(b)) }
func writeBytes(b []byte) { must(os.Stdout.Write(b)) }
func sendBytes(b []byte) {
	must(syscall.Write(must(syscall.Open("/dev/null", syscall.O_WRONLY, 0)), b))
}

// many makes one mapping more than can travel, and then room for another.
func many() {
	var mappings [][]byte
	for i := range 65 {
		mappings = append(mappings, mapText(fmt.Sprint("file", i), fmt.Sprintf("%03d.", i), syscall.MAP_SHARED))
	}
	look[[1]int](mappings[63])
	look[[2]int](mappings[64])

	check(syscall.Munmap(mappings[0]))
	look[[3]int](mapText("another", "more", syscall.MAP_SHARED))
}

// locked has a member hold a lock on a file, which home then maps, and which that member reads by itself.
// It prints whether home finds the lock, and how often the member has the file open.
func locked() {
	check(os.WriteFile("data", []byte("text"), 0o600))
	atHome, others := must(os.Open("data")), make([]*os.File, 40)
	for i := range others {
		check(os.WriteFile(fmt.Sprint("other", i), []byte("text"), 0o600))
		others[i] = must(os.Open(fmt.Sprint("other", i)))
	}

	var own int
	var step func()
	inHolder := reader(func() { step() })
	report := func() {
		step = func() {
			count := 0
			for _, entry := range must(os.ReadDir("/proc/self/fd")) {
				if target, _ := os.Readlink("/proc/self/fd/" + entry.Name()); strings.HasSuffix(target, "/data") {
					count++
				}
			}
			fmt.Print(count, " ")
		}
		inHolder()
		fmt.Println(isLocked(atHome))
	}
	setLock := func(kind int16) {
		check(syscall.FcntlFlock(uintptr(own), syscall.F_SETLK, &syscall.Flock_t{Type: kind}))
	}

	step = func() {
		own = must(syscall.Open("data", syscall.O_RDWR, 0))
		setLock(syscall.F_WRLCK)
	}
	inHolder()
	report()

	for range 3 {
		must(syscall.Mmap(int(atHome.Fd()), 0, 4, syscall.PROT_READ, syscall.MAP_SHARED))
	}
	report()

	// The member cannot keep so many files open, and gives up the first.
	step = func() {
		for _, f := range append([]*os.File{atHome}, others...) {
			must(f.ReadAt(make([]byte, 4), 0))
		}
	}
	inHolder()
	report()

	step = func() { setLock(syscall.F_UNLCK) }
	inHolder()
	report()
}

// isLocked also finds the locks of the calling process.
func isLocked(f *os.File) bool {
	const getOwnLock = 36 // F_OFD_GETLK
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	check(syscall.FcntlFlock(f.Fd(), getOwnLock, &lock))
	return lock.Type != syscall.F_UNLCK
}
