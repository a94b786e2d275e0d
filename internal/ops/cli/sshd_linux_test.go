package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A lab is a real sshd in each of several network namespaces, and an ssh that knows them as a, b, c and
// so on. The command runs in a namespace of its own too, so nothing of this machine's network is
// touched. It needs root, ip and OpenSSH.
type lab struct {
	t      *testing.T
	dir    string
	prefix string // of the namespaces
}

// The hosts of a lab, with a command that prepares each one's cache folder. Hosts with a fault are
// named for it.
var labHosts = []struct{ name, setUp string }{
	{"a", "true"}, {"b", "true"}, {"c", "true"},
	{"bare", "mount -t tmpfs none $LAB/loaders"},
	{"full", "mount -t tmpfs -o size=1m none $DISTGEAR_CACHE"},
	{"small", "mount -t tmpfs -o size=80m none $DISTGEAR_CACHE"},
	{"noexec", "mount -t tmpfs -o noexec none $DISTGEAR_CACHE"},
	{"arm", "printf '#!/bin/sh\\necho Linux riscv64\\n' >$DISTGEAR_CACHE/uname && chmod +x $DISTGEAR_CACHE/uname && mount --bind $DISTGEAR_CACHE/uname $(command -v uname)"},
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, dir: t.TempDir(), prefix: fmt.Sprintf("dgssh%d-", os.Getpid())}
	l.sh(`go build -buildvcs=false -ldflags=-s -o $LAB/bin/distgear ../../../cmd/distgear
		for key in host user stranger; do ssh-keygen -q -t ed25519 -N '' -f $LAB/$key; done
		printf '#!/bin/sh\nexec %s -F %s/config "$@"\n' $(command -v ssh) $LAB >$LAB/bin/ssh && chmod +x $LAB/bin/ssh
		echo "* $(cat $LAB/host.pub)" >$LAB/known; mkdir -p /run/sshd $LAB/loaders`)
	l.addNamespace("home")
	l.sh("ip netns exec ${NS}home sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'; cp $LAB/user.pub $LAB/public.pub")

	config := "Host down\n HostName 127.0.0.1\nHost stranger\n HostName 10.77.0.2\n IdentityFile " + l.dir + "/stranger\n" +
		"Host nowhere\n HostName 127.0.0.1\n Port 1\n" +
		"Host forwarding\n HostName 10.77.0.2\n ForwardAgent yes\n IdentityFile " + l.dir + "/user\n" +
		"Host byagent\n HostName 10.77.1.2\n IdentityFile " + l.dir + "/public.pub\n"
	for i, host := range labHosts {
		l.addNamespace(host.name)
		l.sh(fmt.Sprintf(`ip -n ${NS}home link add to-%[1]s type veth peer name eth0 netns ${NS}%[1]s
			ip -n ${NS}home addr add 10.77.%[2]d.1/24 dev to-%[1]s; ip -n ${NS}home link set to-%[1]s up
			ip -n ${NS}%[1]s addr add 10.77.%[2]d.2/24 dev eth0; ip -n ${NS}%[1]s link set eth0 up
			ip -n ${NS}%[1]s route add default via 10.77.%[2]d.1
			mkdir -p $LAB/hosts/%[1]s`, host.name, i))
		config += fmt.Sprintf("Host %s\n HostName 10.77.%d.2\n IdentityFile %s/user\n", host.name, i, l.dir)

		l.boot(host.name, host.setUp)
	}

	config += "Host *\n IdentitiesOnly yes\n UserKnownHostsFile " + l.dir + "/known\n"
	if err := os.WriteFile(filepath.Join(l.dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return l
}

// boot starts the sshd of a host. The hosts reach each other with the same ssh as the command.
func (l *lab) boot(host, setUp string) {
	sshd := startBackground(l.t, []string{"DISTGEAR_CACHE=" + l.cache(host), "LAB=" + l.dir}, "ip", "netns", "exec", l.prefix+host, "unshare", "--uts", "sh", "-ec",
		setUp+`; hostname machine-`+host+`; echo $$ >$LAB/boot$$; mount --bind $LAB/boot$$ /proc/sys/kernel/random/boot_id
		exec /usr/sbin/sshd -D -e -f /dev/null -h $LAB/host -o PidFile=none -o StrictModes=no -o AuthorizedKeysFile=$LAB/user.pub \
			$(/usr/sbin/sshd -T -f /dev/null -h $LAB/host | grep -q ^persourcepenalties && echo -o PerSourcePenalties=no) \
			-o SetEnv="DISTGEAR_CACHE=$DISTGEAR_CACHE HOME=$DISTGEAR_CACHE PATH=$LAB/bin:/usr/bin:/bin"`)
	sshd.await("Server listening")
}

// powerOff kills all processes of a host. They are stopped first, so that none sees another end.
func (l *lab) powerOff(host string) {
	l.sh(`while pids=$(ip netns pids ${NS}` + host + `); [ "$pids" ]; do kill -STOP $pids || true; kill -KILL $pids || true; done`)
}

func (l *lab) restart(host string) {
	l.powerOff(host)
	l.boot(host, "true")
}

func (l *lab) addNamespace(name string) {
	l.sh("ip netns add ${NS}" + name + "; ip -n ${NS}" + name + " link set lo up")
	l.t.Cleanup(func() {
		l.powerOff(name)
		l.sh("ip netns delete ${NS}" + name)
	})
}

func (l *lab) sh(script string) {
	l.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = append(os.Environ(), "LAB="+l.dir, "NS="+l.prefix)
	if output, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %v\n%s", script, err, output)
	}
}

func (l *lab) cache(host string) string { return filepath.Join(l.dir, "hosts", host) }

// start runs a command line on home's machine. Its process is the command's own.
func (l *lab) start(t *testing.T, line string) *background {
	t.Helper()
	return startBackground(t, []string{"PATH=" + l.dir + "/bin:" + os.Getenv("PATH"), "XDG_STATE_HOME=" + l.dir}, "ip", "netns", "exec", l.prefix+"home", "sh", "-c", "exec env "+line)
}

func (l *lab) awaitNoProcess(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "no process is left on the hosts", func() bool { return len(processesFrom(filepath.Join(l.dir, "hosts"))) == 0 })
}

func TestSSHD_Hosts(t *testing.T) {
	testkit.InStep(t, "machines", "it needs root and sshd")
	l := newLab(t)
	warmUp(t, filepath.Join(l.dir, "bin", "distgear"))

	t.Run("tutorial", func(t *testing.T) { followTutorialOnMachines(t, l) })

	t.Run("a build is sent once", func(t *testing.T) {
		l.start(t, "distgear run -hosts a,b,c -spread all "+stay).expect(0, "processes: 4\n", " to a\n", " to b\n", " to c\n")
		again := l.start(t, "distgear run -hosts a,b,c -spread all "+stay)
		if again.expect(0); again.String() != "processes: 4\n" {
			t.Error("the second run has printed more than the program")
		}
		l.awaitNoProcess(t)
	})

	t.Run("a new build is sent as a difference", func(t *testing.T) {
		run := l.start(t, "distgear run -ldflags='-s -w -buildid=new' -hosts a -spread all "+stay)
		if run.expect(0, "B to a\n", "processes: 2\n"); strings.Contains(run.String(), "MiB") {
			t.Error("the whole program was sent")
		}
	})

	t.Run("lazy arrays", func(t *testing.T) {
		const folder = "../../test/programs/conformance/testdata/programs/lazyfaults"
		expected, err := os.ReadFile(folder + "/expected.txt")
		if err != nil {
			t.Fatal(err)
		}
		l.start(t, "-C "+folder+" distgear run -hosts a,b -spread all .").expect(0, string(expected))
	})

	// The members' localhost is another than home's, where the servers of this program listen.
	t.Run("HTTP clients", func(t *testing.T) {
		const folder = "../../test/programs/conformance/testdata/programs/httpclients"
		expected, err := os.ReadFile(folder + "/expected.txt")
		if err != nil {
			t.Fatal(err)
		}
		l.start(t, "-C "+folder+" distgear run -hosts a,b -spread all .").expect(0, string(expected))
		l.start(t, "-C "+folder+" distgear run -hosts a -spread all -explain .").expect(0, " calls to home")
	})

	t.Run("faulty hosts", func(t *testing.T) {
		faults := []string{
			"host down: ssh: connect to host 127.0.0.1 port 22: Connection refused", "host stranger: ", "Permission denied (",
			"host full: cannot write to the directory " + l.cache("full") + "/programs: No space left on device",
			"host noexec: programs in the directory " + l.cache("noexec") + "/programs cannot be executed", "host arm: it is linux/riscv64",
		}
		const hosts = " -hosts a,down,stranger,full,noexec,arm -spread all "
		l.start(t, "distgear run"+hosts+stay).expect(3, append(faults, "-allow-missing")...)
		l.start(t, "distgear run -allow-missing"+hosts+stay).expect(0, append(faults, "continues without down, stranger, full, noexec, arm\nprocesses: 2\n")...)

		l.awaitNoProcess(t)
		for _, host := range []string{"full", "noexec"} {
			l.start(t, "ssh "+host+` '! ls -A "$DISTGEAR_CACHE" | grep .'`).expect(0)
		}
	})

	t.Run("kill -9", func(t *testing.T) {
		run := l.start(t, "DISTGEAR_TOKEN=very-secret distgear run -hosts a,b,c -spread all "+stay)
		run.await("processes: 4\n")
		pids := processesFrom(filepath.Join(l.dir, "hosts"))
		if len(pids) != 6 {
			t.Errorf("the hosts have the processes %v, want an agent and a member each", pids)
		}
		l.sh(`! grep -qs very-secre[t] /proc/[0-9]*/cmdline`)
		if strings.Contains(run.String(), "very-secret") {
			t.Error("the members have the access token")
		}
		l.start(t, "ssh a '[ $(ss -Hltn | grep -vc :22) = 0 ]'").expect(0)

		_ = run.cmd.Process.Kill()
		l.awaitNoProcess(t)
	})

	t.Run("a member is killed", func(t *testing.T) {
		run := l.start(t, "distgear run -survive off -hosts a -spread all "+stay)
		run.await("processes: 2\n")
		for _, pid := range processesFrom(l.cache("a")) {
			if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); string(line) == "stay\x00distgear-member-2\x00" {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		}
		<-run.exited
		run.expect(2, "process 2 (a on machine-a): signal: killed", "process 2 (a on machine-a) was lost")
	})

	t.Run("the program outlives its members", func(t *testing.T) {
		run := l.start(t, "distgear run -hosts a,b -spread all "+stay)
		run.await("processes: 3\n")
		for host, signal := range map[string]syscall.Signal{"a": syscall.SIGKILL, "b": syscall.SIGTERM} {
			for _, pid := range processesFrom(l.cache(host)) {
				_ = syscall.Kill(pid, signal)
			}
		}
		run.await("process 2 (a on machine-a) was lost; the program continues")
		run.await("host a is back")
		run.await("host b: its member was asked to leave")
		if left := processesFrom(l.cache("b")); len(left) > 0 {
			t.Errorf("the host whose member has left has the processes %v", left)
		}
		if run.expect(0); strings.Count(run.String(), "was lost") != 1 {
			t.Error("the member that has left counts as lost")
		}
	})

	t.Run("the program does not start", func(t *testing.T) {
		// The linker gives the program a loader that only home's machine has.
		l.sh(`ln -s $(ls /lib*/ld-linux*.so.* | head -1) $LAB/loaders/ld.so`)
		line := " -tags dynamic -ldflags='-s -I " + l.dir + "/loaders/ld.so' -hosts a,bare -spread all " + stay
		l.start(t, "distgear run"+line).expect(3, "host bare: ", "a host cannot take part: bare")
		l.start(t, "distgear run -at b -detach"+line).expect(3, "host bare: ", "the job has not started")
		l.start(t, "distgear run -at bare -detach"+line).expect(3, "CGO_ENABLED=0", "the job has not started")
		l.start(t, "distgear run -allow-missing"+line).expect(0, "host bare: ", "processes: 2\n")
	})

	t.Run("a member panics", func(t *testing.T) {
		run := l.start(t, "distgear run -hosts a -spread all "+stay+" boom")
		if run.expect(2); strings.Count(run.String(), "panic: boom") == 0 || strings.Contains(run.String(), "host a") {
			t.Error("want the trace, and no word about the connection")
		}
	})

	t.Run("at a hub", func(t *testing.T) {
		l.start(t, "distgear hub").await("\nledger ")
		run := l.start(t, "distgear run -hub nats://127.0.0.1:4222 -hosts a,b -spread all "+stay)
		run.await("processes: 3\n")
		l.start(t, "distgear nodes").expect(0, "machine-a", "machine-b")
		run.expect(0)
		l.awaitNoProcess(t)
	})

	// This is the last, since the processes of c stay until their own lease ends.
	t.Run("a link is cut", func(t *testing.T) {
		run := l.start(t, "distgear run -survive off -hosts a,c -spread all "+stay)
		run.await("processes: 3\n")
		l.sh("ip -n ${NS}c link set eth0 down")
		<-run.exited
		run.expect(2, "host c: it has been silent", "process 3 (c on machine-c) was lost")

		l.sh("ip -n ${NS}c link set eth0 up")
		l.awaitNoProcess(t)
	})
}

// followTutorialOnMachines runs the commands of the tutorial's last sections, and compares their output.
func followTutorialOnMachines(t *testing.T, l *lab) {
	page, err := os.ReadFile("../../../docs/start/program.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "\n## Several machines\n")
	dir := t.TempDir()
	l.sh("cp ../../../examples/unchanged/collatz/mended/main.go " + dir + "; cd " + dir + "; go mod init collatz")

	blocks := regexp.MustCompile("(?s)```\n\\$ ([^\n]+)\n(.*?)```").FindAllStringSubmatch(text, -1)
	if len(blocks) < 5 {
		t.Fatalf("the page has %d commands for several machines", len(blocks))
	}
	for _, block := range blocks {
		command := l.start(t, "-C "+dir+" "+block[1])
		if !strings.HasPrefix(block[1], "distgear hub") && !strings.HasPrefix(block[1], "distgear worker") {
			command.expect(0)
		}

		// An ellipsis stands for what differs from run to run.
		for line := range strings.Lines(block[2]) {
			for part := range strings.SplitSeq(strings.TrimSpace(line), "…") {
				command.await(strings.TrimSpace(part))
			}
		}
	}
}
