// Package pgserver starts PostgreSQL for a trial. It needs Linux.
//
//	url, stop, err := pgserver.Start(dir, "max_connections=300")
package pgserver

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/jackc/pgx/v5"
)

// Start runs PostgreSQL as a child process, in an empty folder and on a loopback port. It has its defaults (fsync
// and synchronous_commit on), except for settings, each of which is "name=value".
func Start(dir string, settings ...string) (url string, stop func(), err error) {
	return start(dir, 0, settings)
}

// StartReplicated is Start with two standbys. A commit waits until the primary and one of them have synced it.
func StartReplicated(dir string, settings ...string) (url string, stop func(), err error) {
	return start(dir, 2, append(settings, "synchronous_standby_names=ANY 1 (*)"))
}

// A site is the servers in one directory.
type site struct {
	dir, bin string
	attr     *syscall.SysProcAttr
	servers  []*exec.Cmd
}

func start(dir string, standbys int, settings []string) (url string, stop func(), err error) {
	s := &site{dir: dir, attr: &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}}
	if s.bin, err = proc.Postgres(); err != nil {
		return "", nil, err
	}
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		if s.attr.Credential, err = postgresUser(dir); err != nil {
			return "", nil, err
		}
	}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()

	if out, err := s.command("initdb", "--no-sync", "--auth=trust", "--username=bench", "--encoding=UTF8", "--pgdata=data").CombinedOutput(); err != nil {
		return "", nil, fmt.Errorf("initdb: %w\n%s", err, out)
	}
	if url, err = s.serve("data", settings); err != nil {
		return "", nil, err
	}

	for i := range standbys {
		data := fmt.Sprint("standby", i)
		if out, err := s.command("pg_basebackup", "--no-sync", "--checkpoint=fast", "--write-recovery-conf", "--dbname="+url, "--pgdata="+data).CombinedOutput(); err != nil {
			return "", nil, fmt.Errorf("pg_basebackup: %w\n%s", err, out)
		}
		if _, err := s.serve(data, settings); err != nil {
			return "", nil, err
		}
	}
	return url, s.stop, nil
}

func (s *site) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, name), args...)
	cmd.Dir, cmd.SysProcAttr = s.dir, s.attr
	return cmd
}

// serve starts a server on a data directory, and waits until it accepts connections.
func (s *site) serve(data string, settings []string) (url string, err error) {
	at, err := proc.FreeAddresses(context.Background(), 1)
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(at[0])
	if err != nil {
		return "", err
	}

	args := []string{"-D", data, "-p", port, "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="}
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	var log bytes.Buffer
	cmd := s.command("postgres", args...)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		return "", err
	}
	s.servers = append(s.servers, cmd)

	url = "postgres://bench@127.0.0.1:" + port + "/postgres?sslmode=disable"
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		c, err := pgx.Connect(context.Background(), url)
		if err == nil {
			return url, c.Close(context.Background())
		}
		if time.Now().After(end) {
			s.stop() // the log is complete only then
			return "", fmt.Errorf("PostgreSQL: %w\n%s", err, log.Bytes())
		}
	}
}

func (s *site) stop() {
	for _, server := range s.servers {
		server.Process.Signal(syscall.SIGQUIT) // its data is discarded
		server.Wait()
	}
	s.servers = nil
}

// postgresUser gives dir to the user that Debian's package creates, and returns that user's IDs.
func postgresUser(dir string) (*syscall.Credential, error) {
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, err
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, err
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, err
	}

	if err := os.Chmod(filepath.Dir(dir), 0o711); err != nil { // the user must traverse the trial's folder
		return nil, err
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, os.Chown(dir, int(uid), int(gid))
}
