// Members use files in the way that the argument names, and home looks at the result.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing/fstest"
	"time"
	"unsafe"

	"corpus/internal/steps"
)

// Alone, the program prints the same as with members. It then sets this by a second argument.
var alone = len(os.Args) > 2

var home = os.Getpid()

// inMember runs f in another process than home.
func inMember(f func()) {
	for done := false; !done; {
		steps.InTurn(func() {
			if alone || os.Getpid() != home {
				f()
				done = true
			}
		})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func noise(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func list(root string) {
	check(filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		info := must(entry.Info())
		text, _ := os.ReadFile(path)
		fmt.Printf("%s %v %q\n", path, info.Mode(), text)
		return err
	}))
}

// paths uses every function of package os that takes a path.
func paths() {
	syscall.Umask(0o027)
	check(os.MkdirAll("in/deep", 0o777))
	check(os.WriteFile("in/a", []byte("first"), 0o666))
	check(os.WriteFile("in/deep/b", []byte("second"), 0o666))
	folder := must(os.Getwd())

	inMember(func() {
		fmt.Println(filepath.Glob("in/*"))
		fmt.Println(must(os.Getwd()) == folder, must(filepath.Abs("in")) == filepath.Join(folder, "in"))
		fmt.Println(string(must(fs.ReadFile(os.DirFS("in"), "deep/b"))))
		fmt.Println(fstest.TestFS(os.DirFS("in"), "a", "deep/b"))
		_, err := os.Open("missing")
		fmt.Println(err, errors.Is(err, fs.ErrNotExist))
		fmt.Println(os.Mkdir("in", 0o777), os.Remove("in"), os.WriteFile("in/a/b", nil, 0o666))

		check(os.MkdirAll("out/x/y", 0o777))
		check(os.WriteFile("out/x/y/z", []byte("gone"), 0o666))
		check(os.RemoveAll("out/x"))
		check(os.CopyFS("out/copy", os.DirFS("in")))
		check(os.Rename("in/a", "out/a"))
		check(os.Link("out/a", "out/hard"))
		check(os.Symlink("a", "out/soft"))
		check(os.Chmod("out/a", 0o604))
		check(os.Chown("out/a", os.Getuid(), -1))
		check(os.Truncate("out/hard", 3))
		check(os.Chtimes("out/a", time.Time{}, time.Unix(1e9, 5)))
		fmt.Println(must(os.Readlink("out/soft")), must(filepath.EvalSymlinks("out/soft")), must(os.Lstat("out/soft")).Mode().Type())
		fmt.Println(os.SameFile(must(os.Stat("out/soft")), must(os.Stat("out/hard"))))

		temporary := must(os.CreateTemp("out", "temp"))
		must(temporary.WriteString("temporary"))
		must(temporary.WriteAt([]byte("T"), 0))
		check(errors.Join(temporary.Sync(), temporary.Chmod(0o640), temporary.Truncate(4), temporary.Close()))
		check(os.Rename(temporary.Name(), "out/kept"))

		log := must(os.OpenFile("out/kept", os.O_WRONLY|os.O_APPEND, 0))
		fmt.Fprint(log, " more")
		check(log.Close())
		fmt.Println(log.Close())

		root := must(os.OpenRoot("out"))
		check(root.Mkdir("rooted", 0o777))
		check(root.WriteFile("rooted/c", must(root.ReadFile("soft")), 0o666))
		_, err = root.Open("../in/deep/b")
		fmt.Println(err, root.Close())
		list("in")
	})
	list("out")
	fmt.Println(must(os.Stat("out/a")).ModTime().UnixNano())

	inMember(func() { check(os.Chdir("out")) })
	inMember(func() { check(must(os.Open("rooted")).Chdir()) })
	inMember(func() { list(".") })
	list(".")
}

// descriptors makes the system calls itself, as golang.org/x/sys/unix does.
func descriptors() {
	check(os.WriteFile("data", []byte("0123456789"), 0o600))
	inMember(func() {
		workingDirectory, name := -100, []byte("data\x00")
		fd, _, errno := syscall.RawSyscall6(syscall.SYS_OPENAT, uintptr(workingDirectory), uintptr(unsafe.Pointer(&name[0])), syscall.O_RDONLY, 0, 0, 0)
		fmt.Println(errno == 0)

		var part [3]byte
		must(syscall.Read(int(fd), part[:]))
		copied := must(syscall.Dup(int(fd)))
		must(syscall.Read(copied, part[1:]))
		fmt.Println(string(part[:]), must(syscall.Seek(int(fd), 0, io.SeekCurrent)))

		control := func(command, argument uintptr) uintptr {
			result, _, errno := syscall.Syscall(syscall.SYS_FCNTL, fd, command, argument)
			fmt.Println(errno == 0)
			return result
		}
		control(syscall.F_SETFL, syscall.O_APPEND)
		fmt.Println(control(syscall.F_GETFL, 0)&syscall.O_APPEND != 0)
		fmt.Println(syscall.Seek(int(control(syscall.F_DUPFD_CLOEXEC, 0)), 0, io.SeekCurrent))
		lock := syscall.Flock_t{Type: syscall.F_WRLCK}
		fmt.Println(syscall.FcntlFlock(fd, syscall.F_GETLK, &lock), lock.Type == syscall.F_UNLCK)
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TCGETS, uintptr(unsafe.Pointer(new(syscall.Termios))))
		fmt.Println(errno)
		fmt.Println(filepath.Base(must(os.Executable())))

		check(syscall.Flock(int(fd), syscall.LOCK_EX))
		check(syscall.Futimes(int(fd), []syscall.Timeval{{Sec: 7}, {Sec: 8}}))
		check(syscall.Mkfifo("pipe", 0o600))
		check(syscall.Close(copied))
		fmt.Println(syscall.Close(copied), syscall.Access("data", 4))

		f := must(os.Open("data"))
		fmt.Println(must(f.Seek(-4, io.SeekEnd)), string(must(io.ReadAll(f))))
		_, err := f.Seek(-20, io.SeekCurrent)
		fmt.Println(err)
	})
	locked := must(os.Open("data"))
	defer locked.Close()
	fmt.Println(syscall.Flock(int(locked.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), must(os.Stat("data")).ModTime().Unix())

	var writer sync.WaitGroup
	writer.Go(func() { check(os.WriteFile("pipe", []byte("piped"), 0)) })
	inMember(func() { fmt.Println(string(must(os.ReadFile("pipe")))) })
	writer.Wait()

	// More than one request holds, and the copies that the kernel makes itself.
	const size = 9<<20 + 17
	inMember(func() {
		fd := must(syscall.Creat("large", 0o600))
		fmt.Println(syscall.Write(fd, noise(size)))

		from, to := must(os.Open("large")), must(os.Create("copy"))
		must(from.Read(make([]byte, 5)))
		fmt.Println(io.Copy(to, from))
		fmt.Println(bytes.Equal(must(os.ReadFile("copy")), noise(size)[5:]))

		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		sender, receiver := must(net.Dial("tcp", listener.Addr().String())), must(listener.Accept())
		fmt.Println(io.Copy(sender, must(os.Open("data"))))
		sender.Close()
		fmt.Println(io.Copy(must(os.Create("received")), receiver))
	})
	fmt.Println(bytes.Equal(must(os.ReadFile("large")), noise(size)), string(must(os.ReadFile("received"))))
}

// changes changes a file in ways that leave its size and time alone, also while it is open.
func changes() {
	check(os.WriteFile("data", []byte("0"), 0o600))
	writable := must(os.OpenFile("data", os.O_RDWR, 0))
	mapped := must(syscall.Mmap(int(writable.Fd()), 0, 1, syscall.PROT_WRITE|syscall.PROT_READ, syscall.MAP_SHARED))

	asked, seen := make(chan bool), make(chan string)
	inMember(func() {
		open := must(os.Open("data"))
		go func() { // the file keeps it in this member
			for range asked {
				b := make([]byte, 8)
				n, _ := open.ReadAt(b, 0)
				seen <- fmt.Sprint(string(b[:n]), " ", must(open.Stat()).Size(), " ", string(must(os.ReadFile("data"))))
			}
		}()
	})
	look := func() {
		asked <- true
		fmt.Println(<-seen)
	}

	for _, digit := range []byte("123") {
		mapped[0] = digit
		look()
		must(writable.WriteAt([]byte{digit + 3}, 0))
		look()
	}
	for _, text := range []string{"a", "b", "longer", ""} {
		inMember(func() { check(os.WriteFile("data", []byte(text), 0)) })
		look()
	}
	check(os.WriteFile("new", []byte("new"), 0o600))
	check(os.Rename("new", "data"))
	look()

	// Nothing but the file itself comes between a write and a read of one goroutine.
	inMember(func() {
		reader, writer := must(os.Open("data")), must(os.OpenFile("data", os.O_WRONLY|os.O_APPEND, 0))
		for range 3 {
			fmt.Println(string(must(io.ReadAll(reader))))
			must(writer.WriteString("+"))
		}
	})
}

// commands runs child processes and uses Unix sockets.
func commands() {
	check(os.WriteFile("in", []byte("skipped text\n"), 0o600))
	inMember(func() {
		fmt.Printf("%s", must(exec.Command("sh", "-c", "cat in; echo made >made").Output()))

		cmd := exec.Command("cat")
		input := must(os.Open("in"))
		must(input.Read(make([]byte, len("skipped "))))
		cmd.Stdin, cmd.Stdout = input, must(os.Create("redirected"))
		check(cmd.Run())

		cmd = exec.Command("sh", "-c", "cat made; exec sleep 1000")
		lines := bufio.NewReader(must(cmd.StdoutPipe()))
		check(cmd.Start())
		fmt.Print(must(lines.ReadString('\n')))
		fmt.Println(cmd.Process.Kill(), cmd.Wait())

		ctx, cancel := context.WithCancel(context.Background())
		cmd = exec.CommandContext(ctx, "sleep", "1000")
		check(cmd.Start())
		cancel()
		fmt.Println(cmd.Wait())
	})
	list(".")

	listener := must(net.Listen("unix", "socket"))
	inMember(func() {
		conn := must(net.Dial("unix", "socket"))
		fmt.Fprint(conn, "hello")
		conn.Close()
	})
	fmt.Println(string(must(io.ReadAll(must(listener.Accept())))))
}

// readers has eight goroutines of one member read the file that the test has made.
func readers() {
	sums := make(chan uint32, 8)
	inMember(func() {
		anchor, _, err := os.Pipe()
		check(err)
		for i := range cap(sums) {
			go func() {
				defer anchor.Name()
				if os.Getpid() == home {
					panic("a reader runs at home")
				}
				if i%2 == 0 {
					sums <- crc32.ChecksumIEEE(must(os.ReadFile("data")))
					return
				}
				sum := crc32.NewIEEE()
				must(io.CopyBuffer(sum, struct{ io.Reader }{must(os.Open("data"))}, make([]byte, 5000)))
				sums <- sum.Sum32()
			}()
		}
	})
	for range cap(sums) {
		fmt.Println(<-sums)
	}
}

// local uses the folder scratch, which each process has for itself, and the files of the machine.
func local() {
	check(os.MkdirAll("scratch/inner", 0o700))
	check(os.WriteFile("scratch/note", []byte("home's"), 0o600))
	inMember(func() {
		check(os.MkdirAll("scratch/inner", 0o700))
		check(os.WriteFile("scratch/inner/gone", nil, 0o600))
		check(os.RemoveAll("scratch"))
		check(os.Mkdir("scratch", 0o700))
		check(os.WriteFile(must(filepath.Abs("scratch/note")), []byte("member's"), 0o600))
		check(os.WriteFile("scratchy", must(os.ReadFile("scratch/note")), 0o600))
		fmt.Println(os.Rename("scratch/note", "note"))

		cmd := exec.Command("cat", "note")
		cmd.Dir = "scratch"
		fmt.Println(string(must(cmd.Output())))
		fmt.Println(strings.HasPrefix(string(must(os.ReadFile("/proc/self/stat"))), fmt.Sprint(os.Getpid(), " ")))
	})
	fmt.Println(string(must(os.ReadFile("scratch/note"))), string(must(os.ReadFile("scratchy"))))
}

func mapFile() {
	f := must(os.Open("data"))
	defer f.Close()
	fmt.Println(string(must(syscall.Mmap(int(f.Fd()), 0, 4, syscall.PROT_READ, syscall.MAP_SHARED))), os.Getpid() == home)
}

// restarted maps a file in a goroutine that has only read so far.
func restarted() {
	check(os.WriteFile("data", []byte("text"), 0o600))
	steps.InTurn(mapFile)
}

// refusedAfterEffect does what a member cannot, when it is too late to start again.
func refusedAfterEffect(f func()) func() {
	return func() {
		inMember(func() {
			check(os.WriteFile("data", []byte("text"), 0o600))
			f()
		})
	}
}

// killed loses a member whose goroutine has opened a file with the flags, and has done no more.
func killed(flags int) func() {
	return func() {
		check(os.WriteFile("data", []byte("text"), 0o600))
		steps.InTurn(func() {
			f := must(os.OpenFile("data", flags, 0))
			if os.Getpid() != home {
				syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGKILL)
			}
			fmt.Println(string(must(io.ReadAll(f))))
		})
	}
}

func main() {
	map[string]func(){
		"paths": paths, "descriptors": descriptors, "changes": changes, "commands": commands,
		"readers": readers, "local": local, "restarted": restarted,
		"reader killed": killed(os.O_RDONLY), "writer killed": killed(os.O_RDWR),
		"scanned": scanned, "positions": positions, "changes at offsets": changesAtOffsets,
		"replaced": replaced, "many": many, "locked": locked,
		"rewritten": rewritten, "rewritten, read": rewrittenUnderReader, "withdrawn": withdrawn,
		"children": children, "pool": pool, "lost keys": lostKeys, "late keys": lateKeys,

		"withdrawn, read":    withdrawnUnderReader(printBytes),
		"withdrawn, printed": withdrawnUnderReader(writeBytes),
		"withdrawn, sent":    withdrawnUnderReader(sendBytes),

		"mmap":     refusedAfterEffect(mapFile),
		"inotify":  refusedAfterEffect(func() { syscall.InotifyAddWatch(must(syscall.InotifyInit()), "data", syscall.IN_OPEN) }),
		"ForkExec": refusedAfterEffect(func() { syscall.ForkExec("/bin/true", nil, nil) }),
		"bind": refusedAfterEffect(func() {
			syscall.Bind(must(syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)), &syscall.SockaddrUnix{Name: "socket"})
		}),
	}[os.Args[1]]()
}
