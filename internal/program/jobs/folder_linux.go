package jobs

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// A folder is the absolute path of a job's folder.
type folder string

// What a folder has besides the agent and the output. The clerk of any job lists all, so the first four must stay
// readable for every release.
const (
	recordFile  = "job.json"
	resultFile  = "result.json" // blank until the end
	lockFile    = "lock"
	controlFile = "control"     // the keeper's socket
	crashFile   = "keeper.log"  // the keeper's own standard error
	stdinFile   = "stdin"       // until the end
	programDir  = "bin"         // until the end
	workDir     = "work"        // unless the user has named a working directory
	inputsFile  = "inputs.json" // the stamps of what workDir had at the start
)

// unfinishedPrefix begins the name of a folder that is being made or removed. No job's name begins so.
const unfinishedPrefix = ".distgear-unfinished-"

// resultRoom is the number of bytes that are set aside for the result, so that a full disk cannot keep it out.
const resultRoom = 4096

// A record is what is known of a job at its start.
type record struct {
	Status

	Boot string `json:"boot"` // changes when the machine restarts
}

// A result is how a job has ended.
type result struct {
	Condition

	Output position `json:"output"` // the final sizes
}

func (f folder) path(name string) string { return filepath.Join(string(f), name) }

// createFolder makes the folder of a job, and returns it with its lock held. The folder appears whole and locked, so
// that no reader takes it for that of a lost job.
func createFolder(root string, spec *Spec, program string) (f folder, lock *os.File, err error) {
	removeUnfinished(root)
	draft := folder(filepath.Join(root, unfinishedPrefix+rand.Text()))
	defer os.RemoveAll(string(draft)) //nolint:errcheck // it is gone unless a step has failed

	if lock, err = draft.fill(spec, program); err != nil {
		return "", nil, fmt.Errorf("cannot make a job in %s: %w; %s names another directory", root, causeOf(err), EnvFolder)
	}

	for n := 1; ; n++ {
		// The system refuses to replace a folder that has content, so only one of two starters gets a name.
		f = folder(filepath.Join(root, cmp.Or(spec.Name, defaultName(spec.Command[0], n))))
		err := os.Rename(string(draft), string(f))
		isTaken := errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR)
		switch {
		case err == nil:
			return f, lock, nil
		case isTaken && spec.Name == "":
			continue
		case isTaken:
			err = fmt.Errorf("the name %s is taken by a job that is %s: choose another -name, or remove that job with `distgear jobs remove`", spec.Name, f.status().State)
		}
		return "", nil, errors.Join(err, lock.Close())
	}
}

func (f folder) fill(spec *Spec, program string) (lock *os.File, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	machine, _ := os.Hostname() // the user's command has a name for a host that has none
	r := record{Boot: bootID(), Status: Status{ID: rand.Text(), Command: shorten(spec.Command), Machine: machine, Dir: spec.Dir, Started: time.Now().UTC()}}
	described, _ := json.Marshal(r) // nothing in it can fail

	// The cache drops its files after a week, and a job is kept until the user removes it.
	err = cmp.Or(
		os.MkdirAll(f.path(programDir), 0o700), os.Mkdir(f.path(workDir), 0o700),
		keepExecutable(self, f.path(agentFile)), keepExecutable(program, f.program(spec)),
		os.WriteFile(f.path(recordFile), described, 0o600), os.WriteFile(f.path(resultFile), bytes.Repeat([]byte{' '}, resultRoom), 0o600),
	)
	for _, name := range append(outputFiles(), lockFile, crashFile, stdinFile) {
		err = cmp.Or(err, os.WriteFile(f.path(name), nil, 0o600))
	}

	// After a loss of power, these two must be there to say that the job is lost.
	if err := cmp.Or(err, syncFile(f.path(agentFile)), syncFile(f.path(recordFile))); err != nil {
		return nil, err
	}
	return f.lock(syscall.LOCK_EX)
}

func (f folder) program(spec *Spec) string { return filepath.Join(f.path(programDir), spec.Command[0]) }

// shorten returns as much of a command line as a list needs. A shell's pattern may have given it megabytes.
func shorten(command []string) (short []string) {
	const mostWords, longestWord = 64, 256
	for _, word := range command[:min(len(command), mostWords)] {
		if len(word) > longestWord {
			word = strings.ToValidUTF8(word[:longestWord], "") + "…"
		}
		short = append(short, word)
	}
	if len(command) > mostWords {
		short = append(short, "…")
	}
	return short
}

// keepExecutable gives a file a second name, or copies it if the names lie in different file systems.
func keepExecutable(from, to string) error {
	if os.Link(from, to) != nil {
		content, err := os.ReadFile(from)
		if err := cmp.Or(err, os.WriteFile(to, content, 0o700)); err != nil { //nolint:gosec // an executable
			return err
		}
	}
	if _, err := exec.LookPath(to); err != nil {
		return errors.New("its file system is mounted noexec")
	}
	return nil
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(file.Sync(), file.Close())
}

// syncFileSystem waits until all that was written to the file system of a folder is on the disk. Its errors may be
// those of other programs' files, and are ignored.
func syncFileSystem(dir string) {
	syncfs, isKnown := map[string]uintptr{"amd64": 306, "arm64": 267}[runtime.GOARCH]
	if !isKnown {
		return
	}
	if file, err := os.Open(dir); err == nil {
		_, _, _ = syscall.Syscall(syncfs, file.Fd(), 0, 0)
		_ = file.Close()
	}
}

// causeOf returns an error without the operation and the path, for a message that has a better name for the file.
func causeOf(err error) error {
	if ofFile, ok := errors.AsType[*fs.PathError](err); ok {
		return ofFile.Err
	}
	return err
}

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, a restart is not told from a kill
	return strings.TrimSpace(string(id))
}

// lock takes the lock of the folder if it is free. To close the file releases it.
func (f folder) lock(how int) (*os.File, error) {
	mode := os.O_RDONLY
	if how == syscall.LOCK_EX {
		mode = os.O_RDWR // NFS asks for that
	}
	file, err := os.OpenFile(f.path(lockFile), mode, 0)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(os.NewSyscallError("flock", err), file.Close())
	}
	return file, nil
}

// isAlive reports whether the job's keeper, or the clerk that starts it, still exists. A process ID would not do: the
// system gives it to another process, above all after a restart.
func (f folder) isAlive() bool { return errors.Is(f.tryLock(), syscall.EWOULDBLOCK) }

func (f folder) tryLock() error {
	file, err := f.lock(syscall.LOCK_SH)
	if err != nil {
		return err
	}
	return file.Close()
}

func (f folder) readJSON(name string, value any) error {
	data, err := os.ReadFile(f.path(name))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, value)
}

// record returns as much as can be read. A job with a damaged record must still be listed and removed.
func (f folder) record() (r record) {
	_ = f.readJSON(recordFile, &r)
	r.Name, r.Folder, r.Dir = filepath.Base(string(f)), string(f), cmp.Or(r.Dir, f.path(workDir))
	return r
}

// result returns how a job that is not alive has ended, and reports whether it has.
func (f folder) result() (r result, ok bool) {
	err := f.readJSON(resultFile, &r)
	return r, err == nil && r.Exit != nil
}

// status finds out how the job is.
func (f folder) status() Status {
	// A shared file system may keep locks apart for each machine, or keep those of one that has crashed.
	r := f.record()
	machine, _ := os.Hostname()
	isElsewhere := r.ID != "" && r.Machine != machine && r.Boot != bootID()

	if !isElsewhere && f.isAlive() {
		reply, err := f.askKeeper(request{Op: opStatus})
		switch r.Condition = reply.Condition; {
		case errors.Is(err, fs.ErrNotExist):
			r.State = Starting
		case err != nil:
			r.State, r.Cause = Running, err.Error()
		}
		if f.isAlive() {
			return r.Status
		}
	}

	lockErr := f.tryLock()
	switch ended, ok := f.result(); {
	case ok:
		r.Condition = ended.Condition
	case isElsewhere:
		r.Condition = Condition{State: Unknown, Cause: fmt.Sprintf("it was started on %s, and this is %s: ask that machine, or delete %s if it is gone", r.Machine, machine, f)}
	case lockErr != nil && !errors.Is(lockErr, fs.ErrNotExist):
		r.Condition = Condition{State: Unknown, Cause: fmt.Sprintf("%s cannot test its lock: %v", machine, lockErr)}
	default:
		r.Condition = Condition{State: Lost, Cause: f.whyLost(&r)}
	}
	return r.Status
}

func (f folder) whyLost(r *record) string {
	if info, err := os.Stat(f.path(crashFile)); err == nil && info.Size() > 0 {
		return fmt.Sprintf("distgear has crashed on %s: see %s", r.Machine, f.path(crashFile))
	}

	machine, _ := os.Hostname()
	switch {
	case r.ID == "":
		return "its directory on " + machine + " is damaged"
	case r.Boot != bootID():
		return machine + " was restarted while the job ran"
	}
	return "its processes on " + r.Machine + " were killed, as by kill -9, the end of a container, or a lack of memory"
}

// writeResult overwrites the blanks that were set aside.
func (f folder) writeResult(r result) error {
	data, _ := json.Marshal(r) // nothing in it can fail
	file, err := os.OpenFile(f.path(resultFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return cmp.Or(err, file.Sync(), file.Close())
}

// remove deletes a folder whose job is not alive.
func (f folder) remove() error {
	// The program may have made folders that cannot be written. If its files stay, so does the job.
	_ = filepath.WalkDir(f.path(workDir), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(path, 0o700) //nolint:gosec // a folder
		}
		return nil
	})
	if err := os.RemoveAll(f.path(workDir)); err != nil {
		return err
	}

	// NFS keeps the agent while this process runs it, so the name is freed first. A full disk may refuse that.
	rest := filepath.Join(filepath.Dir(string(f)), unfinishedPrefix+rand.Text())
	if os.Rename(string(f), rest) != nil {
		return os.RemoveAll(string(f))
	}
	_ = os.RemoveAll(rest) // removeUnfinished tries again
	return nil
}

// removeUnfinished deletes what killed clerks have left.
func removeUnfinished(root string) {
	entries, _ := os.ReadDir(root) // it may not exist yet
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && strings.HasPrefix(entry.Name(), unfinishedPrefix) && time.Since(info.ModTime()) > time.Hour {
			_ = os.RemoveAll(filepath.Join(root, entry.Name())) // the next start tries again
		}
	}
}
