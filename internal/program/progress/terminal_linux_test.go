package progress

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/charmbracelet/x/term"
	"golang.org/x/sys/unix"
)

const envChild = "PROGRESS_TEST_CHILD"

// TestMain lets the test binary act as a command that shows a snapshot until its input ends.
func TestMain(m *testing.M) {
	if os.Getenv(envChild) == "" {
		os.Exit(m.Run())
	}

	s := NewScreen(os.Stderr)
	s.Show(oneLine())
	fmt.Fprint(os.Stderr, "shown")
	_, _ = io.Copy(io.Discard, os.Stdin)
	s.Close()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startOnTerminal starts that command in the foreground of a new terminal, and returns the terminal's other side.
func startOnTerminal(t *testing.T, env string) (master *os.File, pid int) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	t.Cleanup(func() { master.Close() })
	fd := int(master.Fd())
	must(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	must(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	must(t, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, err)
	defer tty.Close()

	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env, cmd.Stdin, cmd.Stderr = []string{envChild + "=1", "TERM=xterm", env}, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return master, cmd.Process.Pid
}

func readUntil(t *testing.T, r io.Reader, end string) (text string) {
	t.Helper()
	for b := make([]byte, 1); !strings.HasSuffix(text, end); text += string(b) {
		if _, err := r.Read(b); err != nil {
			t.Fatalf("%v after %q, and before %q", err, text, end)
		}
	}
	return text
}

func TestTerminal_IsGivenBack(t *testing.T) {
	for name, act := range map[string]func(master *os.File, pid int) error{
		"at the end":   func(m *os.File, _ int) error { _, err := m.WriteString("\x04"); return err },
		"after Ctrl-Z": func(m *os.File, _ int) error { _, err := m.WriteString("\x1a"); return err },
		"in raw mode":  func(m *os.File, _ int) error { _, err := term.MakeRaw(m.Fd()); return err },
		"after a kill": func(_ *os.File, pid int) error { return syscall.Kill(-pid, syscall.SIGKILL) },
	} {
		t.Run(name, func(t *testing.T) {
			master, pid := startOnTerminal(t, "DISTGEAR_PROGRESS=")
			if text := readUntil(t, master, "shown"); !strings.Contains(text, "\x1b[1;23r") {
				t.Fatalf("no rows are reserved: %q", text)
			}
			must(t, act(master, pid))
			readUntil(t, master, scrollAll)
		})
	}
}

func TestTerminal_IsLeftAlone(t *testing.T) {
	for _, env := range []string{"TERM=dumb", "TERM=", "DISTGEAR_PROGRESS=off"} {
		master, _ := startOnTerminal(t, env)
		if text := readUntil(t, master, "shown"); text != "shown" {
			t.Errorf("with %s: %q", env, text)
		}
	}

	t.Setenv("TERM", "xterm")
	file, err := os.Create(t.TempDir() + "/log")
	must(t, err)
	defer file.Close()
	if NewScreen(file).IsOn() || NewScreen(io.Discard).IsOn() {
		t.Error("a screen is on without a terminal")
	}
}
