package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// chores is a program that works until its folder has the file "finish", and counts the processes that have done a task.
const chores = "./testdata/chores"

func TestSSHD_Jobs(t *testing.T) {
	testkit.InStep(t, "machines", "it needs root and sshd")
	l := newLab(t)
	warmUp(t, filepath.Join(l.dir, "bin", "distgear"))
	workDir := func(name string) string { return l.cache("a") + "/.local/state/distgear/jobs/" + name + "/work" }
	l.sh("touch $LAB/finish")

	t.Run("arguments, variables, input and results", func(t *testing.T) {
		dir := t.TempDir()
		l.sh("cp " + chores + "/main.go $LAB/finish " + dir + "; cd " + dir + "; go mod init chores; echo input >input")
		l.start(t, "-C "+dir+` NAMED='$x y' size=secret distgear run -at a -hosts b -env NAMED -send finish -fetch result . 'a  b' "it's" '"$(false)";*' '' "$(printf '\377')" <`+dir+"/input").
			expect(0, "job a/chores runs on machine-a, in "+workDir("chores"), `["a  b" "it's" "\"$(false)\";*" "" "\xff"] "input\n" "$x y"`+"\n", "fetched 1 file,")
		l.sh("grep -qx 'all done' " + dir + "/result")

		l.start(t, "distgear run -at a -name chores "+chores).expect(3, "host a: the name chores is taken by a job that is done")
		l.start(t, "distgear jobs").expect(0, "a/chores  done   0")
		l.start(t, "distgear jobs remove a/chores").expect(0)
		l.start(t, "distgear attach a/chores").expect(3, "host a: it has no job named chores")
	})

	t.Run("on this machine", func(t *testing.T) {
		dir := t.TempDir()
		l.sh("cp " + chores + "/main.go $LAB/finish " + dir + "; cd " + dir + "; go mod init chores")
		l.start(t, "-C "+dir+" size=mine distgear run -detach . 0>/dev/null").expect(0, ", in "+dir+"\n") // the input is as under nohup
		l.start(t, "distgear attach chores").expect(0, `[] "" "mine"`)
		l.start(t, "distgear jobs remove chores").expect(0)
		l.sh("grep -qx 'all done' " + dir + "/result")
	})

	t.Run("home needs credentials of its own", func(t *testing.T) {
		l.start(t, "ssh-agent -D -a "+l.dir+"/agent").await("SSH_AUTH_SOCK")
		withAgent := "SSH_AUTH_SOCK=" + l.dir + "/agent "
		l.sh(withAgent + "ssh-add -q $LAB/user")

		run := withAgent + "distgear run -at forwarding -send " + l.dir + "/finish "
		l.start(t, run+"-name borrowed -hosts byagent "+chores).expect(0)
		l.start(t, "distgear jobs remove a/borrowed").expect(0)
		l.start(t, run+"-detach -hosts byagent,c,nowhere "+chores).expect(3, "host byagent: ", "Permission denied (", "host nowhere: ", "Connection refused", "a forwarded agent does not count", "no shared connection")

		// Login scripts often lead to the agent of another session.
		session := l.start(t, withAgent+`ssh forwarding 'echo "socket $SSH_AUTH_SOCK"; cat'`)
		l.start(t, run+"-env SSH_AUTH_SOCK="+session.field("socket ")+" -detach -hosts byagent "+chores).expect(3, "Permission denied (")
		l.start(t, "distgear jobs").expect(0, "No jobs")

		l.start(t, run+"-env SSH_AUTH_SOCK -name own -detach -hosts byagent "+chores).expect(0)
		l.start(t, "distgear attach a/own").expect(0)
	})

	t.Run("hosts come back", func(t *testing.T) {
		run := l.start(t, "distgear run -at a -name long -hosts b "+chores+" </dev/null")
		run.await("processes: 2\n")
		_ = run.cmd.Process.Kill()

		attached, processes := l.start(t, "distgear attach a/long"), 2
		awaitTask := func(after string) {
			t.Helper()
			began := time.Now()
			processes++
			attached.await(fmt.Sprintln("processes:", processes))
			testkit.Measured(t, "the first task after "+after, time.Since(began), 15*time.Second)
		}

		l.start(t, "distgear jobs add a/long b,c,nowhere").expect(3, "host a: host nowhere: ", "Connection refused")
		awaitTask("an addition")

		l.sh("ip -n ${NS}home route add blackhole 10.77.1.2/32")
		attached.await("host b: it has been silent")
		l.start(t, "distgear jobs show a/long").expect(0, "running", "directory  /", "absent     b: ")
		l.sh("ip -n ${NS}home route delete blackhole 10.77.1.2/32")
		awaitTask("a cut")

		l.restart("c")
		awaitTask("a crash")

		for _, pid := range processesFrom(l.cache("c")) {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
		attached.await("host c: its member was asked to leave, so it works again only after a restart")
		l.restart("c")
		awaitTask("a shutdown")

		l.sh("touch " + workDir("long") + "/finish")
		attached.expect(0, "host c has joined", "host b is back", "host c is back")
		l.start(t, "distgear jobs fetch a/long --to "+t.TempDir()).expect(0, "fetched 2 files,")
	})

	t.Run("a full disk under the output", func(t *testing.T) {
		const folder = "~/.local/state/distgear/jobs/chores"
		l.start(t, "distgear run -at small -detach "+chores).expect(0)
		attached := l.start(t, "distgear attach small/chores")
		attached.await("processes: 1\n")

		l.start(t, "ssh small 'cat /dev/zero >~/ballast'").expect(1, "No space left")
		l.start(t, "distgear jobs add small/chores b").expect(0) // the job reports that on standard error
		attached.await("job small/chores is waiting: machine-small cannot store the output: ")
		l.start(t, "distgear jobs --at small").expect(0, "waiting", "no space left on device")
		l.start(t, "distgear run -at small -detach "+chores).expect(3, "host small: ", "no space left on device")

		l.start(t, "ssh small 'rm ~/ballast; touch "+folder+"/work/finish'").expect(0)
		attached.expect(0, "host b has joined")
	})

	t.Run("at a hub", func(t *testing.T) {
		const token, hub = "DISTGEAR_TOKEN=0123456789abcdef0123 ", " --hub nats://10.77.0.1:4222 "
		l.start(t, token+"distgear hub --listen 10.77.0.1:4222").await("\nledger ")
		l.start(t, token+"distgear worker --run '*' --dir "+t.TempDir()+hub).await("waiting for runs")
		l.start(t, token+"distgear run -at a -detach -workers 1"+hub+chores).expect(3, "-env DISTGEAR_TOKEN")

		for _, direct := range []string{"true", "false"} {
			l.start(t, token+"distgear run -at a -detach -env DISTGEAR_TOKEN -hosts b -workers 1 -direct="+direct+" -name "+direct+hub+chores).expect(0)
			attached := l.start(t, "distgear attach a/"+direct)
			attached.await("processes: 3\n")
			l.restart("b")
			attached.await("processes: 4\n")
			l.start(t, "distgear jobs stop a/"+direct).expect(0, "is stopped")
			attached.expect(143)
		}
	})

	t.Run("home is restarted", func(t *testing.T) {
		started := l.start(t, "distgear run -at a -hosts b,c -detach "+chores)
		if started.expect(0); !strings.HasSuffix(started.String(), "\na/chores\n") {
			t.Error("the command has not printed the job's name")
		}
		if info, err := os.Stat(filepath.Dir(workDir("chores"))); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("others can read the job's folder: %v, %v", info, err)
		}

		attached := l.start(t, "distgear attach a/chores")
		attached.await("processes: 3\n")
		l.restart("a")
		attached.expect(4, "job a/chores is lost: machine-a was restarted while the job ran")
		l.start(t, "distgear jobs fetch a/chores --to "+t.TempDir()).expect(4, "may be incomplete")
		l.awaitNoProcess(t)
	})
}
