// The program runs commands, or reads files, in the way that its first argument names.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"corpus/internal/steps"
)

var home = os.Getpid()

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func shell(script string) *exec.Cmd { return exec.Command("sh", "-c", script) }

// occupyHome starts a command that is not listed, so that the next one goes to a member.
func occupyHome() (release func()) {
	cmd := exec.Command("cat")
	input := must(cmd.StdinPipe())
	check(cmd.Start())
	return func() {
		input.Close()
		check(cmd.Wait())
	}
}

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

// pool runs six commands at once, each of which reads the same file.
func pool() {
	var commands []*exec.Cmd
	var inputs []io.Closer
	for i := range 6 {
		cmd := shell(fmt.Sprintf("cat - data > copy%d", i))
		commands, inputs = append(commands, cmd), append(inputs, must(cmd.StdinPipe()))
		check(cmd.Start())
	}
	for i, cmd := range commands {
		inputs[i].Close()
		check(cmd.Wait())
		fmt.Println(must(os.Stat(fmt.Sprint("copy", i))).Size())
	}
}

// streams runs twelve commands, and prints the same wherever they run.
func streams() {
	large := bytes.Repeat([]byte("0123456789abcde\n"), 200_000)
	cmd := shell("cat")
	cmd.Stdin = bytes.NewReader(large)
	fmt.Println("through", bytes.Equal(must(cmd.Output()), large))

	both, err := shell("echo one; echo two >&2; echo three; exit 3").CombinedOutput()
	fmt.Printf("combined %q %v\n", both, err)
	_, err = shell("echo wrong >&2; exit 1").Output()
	fmt.Printf("error %q\n", err.(*exec.ExitError).Stderr)

	cmd = shell("echo $WORD; ls")
	check(os.MkdirAll("inner/folder", 0o700))
	cmd.Dir, cmd.Env, cmd.Stdout = "inner", append(os.Environ(), "WORD=it's \"text\""), os.Stdout
	check(cmd.Run())

	f := must(os.Create("output"))
	cmd = shell("test -f /dev/stdout && echo file")
	cmd.Stdout = f
	must(f.WriteString("first\n"))
	check(cmd.Run())
	must(f.WriteString("last\n"))

	must(f.Seek(int64(len("first\n")), io.SeekStart))
	cmd = shell("read line; echo $line")
	cmd.Stdin = f
	fmt.Printf("files %q %q\n", must(cmd.Output()), must(io.ReadAll(f)))

	cmd = shell("while read line; do echo \"[$line]\"; done")
	questions, answers := must(cmd.StdinPipe()), bufio.NewScanner(must(cmd.StdoutPipe()))
	check(cmd.Start())
	for _, word := range []string{"a", "b"} {
		fmt.Fprintln(questions, word)
		answers.Scan()
		fmt.Println("answer", answers.Text())
	}
	questions.Close()
	check(cmd.Wait())

	fmt.Println("unread", interrupted(shell("exec yes"), func(cmd *exec.Cmd, _ io.Closer) { check(cmd.Process.Kill()) }))
	fmt.Println("closed", interrupted(shell("exec yes"), func(_ *exec.Cmd, output io.Closer) { output.Close() }))

	cmd = shell("yes; exit 0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	fmt.Println("group", interrupted(cmd, func(cmd *exec.Cmd, _ io.Closer) { check(syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)) }))

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	fmt.Println("cancelled", interrupted(exec.CommandContext(ctx, "sh", "-c", "exec yes"), func(*exec.Cmd, io.Closer) { cancel() }))

	cmd = shell("echo early")
	cmd.Stdin = bytes.NewReader(large)
	fmt.Printf("deaf %q\n", must(cmd.Output()))
}

// interrupted disturbs a command once that has printed something.
func interrupted(cmd *exec.Cmd, disturb func(*exec.Cmd, io.Closer)) error {
	output := must(cmd.StdoutPipe())
	check(cmd.Start())
	must(output.Read(make([]byte, 1)))
	disturb(cmd, output)
	return cmd.Wait()
}

// run runs the other arguments as a command, with a short input.
func run() {
	cmd := exec.Command(os.Args[2], os.Args[3:]...)
	cmd.Dir, cmd.Stdin = os.Getenv("DIR"), strings.NewReader("input\n")
	if variable := os.Getenv("ADDED"); variable != "" {
		cmd.Env = append(cmd.Environ(), variable)
	}
	output, err := cmd.Output()
	fmt.Printf("%q %v\n", output, err)
}

// feed runs the other arguments as a command, with more input than its pipes hold.
func feed() {
	cmd := exec.Command(os.Args[2], os.Args[3:]...)
	cmd.Stdin = bytes.NewReader(make([]byte, 1_000_000))
	output, err := cmd.Output()
	fmt.Printf("%q %v\n", output, err)
}

// collect gives a script a file for its output, and prints that after Wait.
func collect() {
	cmd := shell(os.Args[2])
	cmd.Stdout = must(os.Create("output"))
	check(cmd.Run())
	fmt.Printf("%q\n", must(os.ReadFile("output")))
}

// converse reads the first line of a script while that waits for its input to end.
func converse() {
	cmd := shell(os.Args[2])
	input, output := must(cmd.StdinPipe()), bufio.NewReader(must(cmd.StdoutPipe()))
	check(cmd.Start())
	must(output.ReadString('\n'))
	input.Close()
	fmt.Printf("%q %v\n", must(io.ReadAll(output)), cmd.Wait())
}

// abandon ends the program while a script runs.
func abandon() {
	cmd := shell(os.Args[2])
	must(cmd.StdinPipe())
	output := bufio.NewReader(must(cmd.StdoutPipe()))
	check(cmd.Start())
	must(output.ReadString('\n'))
}

// changes lets a member read the file data while that changes in ways which the argument names.
func changes() {
	var mapped []byte
	if os.Args[2] == "mapped" {
		mapped = must(syscall.Mmap(int(must(os.OpenFile("data", os.O_RDWR, 0)).Fd()), 0, 1, syscall.PROT_WRITE, syscall.MAP_SHARED))
		mapped[0] = 'a'
	}
	time.Sleep(50 * time.Millisecond) // home offers no file that has just changed

	requests, sums := make(chan bool), make(chan uint32)
	inMember(func() {
		f := must(os.Open("data"))
		pinned, _, err := os.Pipe()
		check(err)
		go func() {
			defer pinned.Close()
			for range requests {
				sums <- crc32.ChecksumIEEE(must(io.ReadAll(io.NewSectionReader(f, 0, 1<<30))))
			}
		}()
	})
	compare := func() {
		requests <- true
		fmt.Println(<-sums == crc32.ChecksumIEEE(must(os.ReadFile("data"))))
	}

	compare()
	if mapped != nil {
		mapped[0] = 'b'
	} else {
		check(shell("echo more >> data").Run())
	}
	compare()
}

// lent lets a member read a file that home has opened.
func lent() {
	f := must(os.Open("data"))
	inMember(func() { fmt.Println(crc32.ChecksumIEEE(must(io.ReadAll(io.NewSectionReader(f, 0, 1<<30))))) })
}

// killed ends its member once, halfway through a file.
func killed() {
	inMember(func() {
		f, sum := must(os.Open("data")), crc32.NewIEEE()
		must(io.CopyN(sum, f, 1<<20))
		fmt.Println("half")
		if pid := os.Getpid(); os.Mkdir("once", 0o700) == nil && os.Getpid() == pid {
			syscall.Kill(pid, syscall.SIGKILL)
		}
		must(io.Copy(sum, f))
		fmt.Println(sum.Sum32())
	})
}

// tests runs two parallel tests and a serial one.
func tests() {
	parallel := func(t *testing.T) { t.Parallel() }
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{
		{Name: "first", F: parallel}, {Name: "second", F: parallel}, {Name: "serial", F: func(*testing.T) {}},
	}, nil, nil)
}

func main() {
	check(os.Setenv("HOME_PID", strconv.Itoa(home)))
	if scene := map[string]func(){"pool": pool, "changes": changes, "lent": lent, "killed": killed, "-test.parallel=1": tests}[os.Args[1]]; scene != nil {
		scene()
		return
	}

	defer occupyHome()()
	map[string]func(){
		"streams": streams, "run": run, "feed": feed, "collect": collect, "converse": converse, "abandon": abandon, "worker": func() { inMember(run) },
		"goroutine": func() { steps.InTurn(run) },
	}[os.Args[1]]()
}
