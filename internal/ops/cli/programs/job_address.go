package programs

// This file has how users name jobs, and on which hosts they have some.

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A jobAddress is HOST/NAME, or only NAME for a job on this machine.
type jobAddress struct{ host, name string }

// String returns what the user types.
func (j jobAddress) String() string { return strings.TrimPrefix(j.host+"/"+j.name, "/") }

func parseJobAddress(text string) (job jobAddress, err error) {
	job.name = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
	if slash := strings.LastIndexByte(job.name, '/'); slash >= 0 {
		job.host, err = parseHost(job.name[:slash])
		job.name = job.name[slash+1:]
	}
	if err != nil || jobs.CheckName(job.name) != nil {
		return job, command.Errorf(command.Usage, "%.300q is not a job: want HOST/NAME, as `distgear jobs` lists it", text)
	}
	return job, nil
}

// parseHost returns the one host that text names.
func parseHost(text string) (string, error) {
	if strings.TrimSpace(text) == "" {
		return "", errors.New("the name of the host is empty")
	}
	hosts, err := sshconn.ParseHosts(text)
	if err != nil {
		return "", err
	}
	if len(hosts) > 1 {
		return "", fmt.Errorf("it names %d hosts: want one for home, and give the others with -hosts", len(hosts))
	}
	return hosts[0], nil
}

func (a *app) jobHost(name string) jobs.Host {
	return jobs.Host{Name: name, Folder: strings.TrimSpace(os.Getenv(jobs.EnvFolder)), Progress: a.newTransferProgress()}
}

// onHost names the machine in an error from a job's host.
func onHost(ctx context.Context, host string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case host == sshconn.Here:
		return fmt.Errorf("this machine: %w", err)
	}
	return fmt.Errorf("host %s: %w", host, err)
}

// jobError is onHost with an exit code.
func jobError(ctx context.Context, host string, err error) error {
	if _, isCut := errors.AsType[*sshconn.LinkError](err); isCut {
		return command.Errorf(command.Unreachable, "%w", onHost(ctx, host, err))
	}
	if host == sshconn.Here && strings.Contains(err.Error(), "no job named") {
		err = fmt.Errorf("%w; write HOST/NAME for a job on another machine", err)
	}
	return command.Errorf(command.NeverRan, "%w", onHost(ctx, host, err))
}

// knownHostsFolder has an empty file for each host on which this user has started a job, so that commands that run at
// once lose no entry. It only saves typing, so its errors are ignored.
func knownHostsFolder() string {
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return os.DevNull
		}
		state = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(state, "distgear", "job-hosts")
}

func knownHostFile(host string) string {
	return filepath.Join(knownHostsFolder(), url.QueryEscape(host))
}

func rememberHost(host string) {
	if host != sshconn.Here && os.MkdirAll(knownHostsFolder(), 0o700) == nil {
		_ = os.WriteFile(knownHostFile(host), nil, 0o600)
	}
}

func knownHosts() (hosts []string) {
	entries, _ := os.ReadDir(knownHostsFolder())
	for _, entry := range entries {
		name, _ := url.QueryUnescape(entry.Name())
		if host, err := parseHost(name); err == nil && host[0] != '.' { // the Finder leaves files
			hosts = append(hosts, host)
		}
	}
	return hosts
}
