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
	bin, err := proc.Postgres()
	if err != nil {
		return "", nil, err
	}
	at, err := proc.FreeAddresses(context.Background(), 1)
	if err != nil {
		return "", nil, err
	}
	_, port, err := net.SplitHostPort(at[0])
	if err != nil {
		return "", nil, err
	}

	attr := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		if attr.Credential, err = postgresUser(dir); err != nil {
			return "", nil, err
		}
	}
	var log bytes.Buffer
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, name), args...)
		cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, &log, &log, attr
		return cmd
	}

	data := filepath.Join(dir, "data")
	if err := command("initdb", "--no-sync", "--auth=trust", "--username=bench", "--encoding=UTF8", "--pgdata="+data).Run(); err != nil {
		return "", nil, fmt.Errorf("initdb: %w\n%s", err, log.Bytes())
	}

	args := []string{"-D", data, "-p", port, "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories="}
	for _, setting := range settings {
		args = append(args, "-c", setting)
	}
	cmd := command("postgres", args...)
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	stop = func() {
		cmd.Process.Signal(syscall.SIGQUIT) // its data is discarded
		cmd.Wait()
	}

	url = "postgres://bench@127.0.0.1:" + port + "/postgres?sslmode=disable"
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		c, err := pgx.Connect(context.Background(), url)
		if err == nil {
			c.Close(context.Background())
			break
		}
		if time.Now().After(end) {
			stop()
			return "", nil, fmt.Errorf("PostgreSQL: %w\n%s", err, log.Bytes())
		}
	}
	return url, stop, nil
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
