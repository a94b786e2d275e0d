// Package jobs runs a program with its home on a host, where it outlives the command that has started it.
//
//	host := jobs.Host{Name: "a", Progress: progress}
//	starter, err := host.Dial(ctx, detached)
//	err = starter.Start(ctx, parcel, follower)
//	err = follower.Follow(ctx)
//
// There is no service. A job is a folder on its host and one process, the keeper, which runs the program and stores
// its output. For each request the user's command starts a clerk through ssh. The clerk reads the folder, and asks
// the keeper through a socket in it. Both are the agent that the job was started with, which stays in the folder.
//
// # Guarantees
//
// The keeper holds a lock for as long as it lives, and writes the result last, after the output has reached the disk.
// So a job runs exactly while its folder is locked, and one with neither a lock nor a result is lost.
//
// # Failures
//
// A *sshconn.LinkError means that the host could not be reached, and says nothing about the job. On a full disk the
// keeper waits, and with it the program. A lost job is not resumed.
//
// # Files
//
//   - jobs.go, frames.go: what the two sides tell each other
//   - host.go, start.go, follow.go: the user's side
//   - clerk*.go: the clerk
//   - work.go, keeper_linux.go, control_linux.go, credentials_linux.go: the keeper
//   - folder_linux.go, log_*.go: what is stored
package jobs

import (
	"fmt"
	"regexp"
	"time"

	"github.com/distgear/distgear/internal/program/progress"
)

// The hidden commands of the agent. The clerk's argument is the folder of the cache, which only a start needs.
const (
	ClerkCommand  = "program-clerk"
	KeeperCommand = "program-keeper"
)

// EnvFolder is the variable that names the folder of all jobs on a host.
const EnvFolder = "DISTGEAR_JOBS"

// A State says how far a job has come.
type State string

// The states of a job. Only Done means that the program has run to its end and succeeded.
const (
	Starting State = "starting"
	Running  State = "running"
	Waiting  State = "waiting" // its output cannot be stored
	Done     State = "done"
	Failed   State = "failed"
	Stopped  State = "stopped"
	Lost     State = "lost"
	Unknown  State = "unknown" // the host that was asked cannot tell
)

// Status describes a job. It is stored, and travels between releases, so fields may only be added.
type Status struct {
	ID      string    `json:"id"` // tells apart the jobs that have had one name
	Name    string    `json:"name"`
	Command []string  `json:"command"` // the program's name and its first arguments, shortened
	Machine string    `json:"machine"` // what the host calls itself
	Folder  string    `json:"folder"`
	Dir     string    `json:"dir"` // the program's working directory
	Started time.Time `json:"started"`

	Condition
}

// Condition is the part of a Status that changes.
type Condition struct {
	State State     `json:"state,omitempty"`
	Cause string    `json:"cause,omitempty"` // why it waits, was stopped, or is lost or unknown
	Exit  *int      `json:"exit,omitempty"`  // nil before the end, and for a lost job
	Ended time.Time `json:"ended,omitzero"`

	Progress *progress.Snapshot `json:"progress,omitempty"`
	Absent   map[string]string  `json:"absent,omitempty"` // the hosts without a member, each with the reason
}

// IsOver reports whether the host has no more to say: the job has ended, is lost, or cannot be seen from there.
func (c *Condition) IsOver() bool { return c.Exit != nil || c.State == Lost || c.State == Unknown }

// A Spec says what a job is to do. Only the job's own agent reads it, and it is never stored.
type Spec struct {
	Name    string   // empty means the program's name, with a number if that is taken
	Command []string // the program's name and its arguments
	Dir     string   // working directory, where a relative one lies in $HOME; empty means a new one in the job's folder
	Env     []string // NAME=VALUE, in addition to the environment that ssh gives a command on the host

	// Detached keeps the job from using credentials that end with a connection of the user.
	Detached bool

	Plan []byte // for the function that Keep calls
}

// maxName is the most characters that the name of a job may have.
const maxName = 64

var (
	namePattern = regexp.MustCompile(fmt.Sprintf(`^\w[\w.-]{0,%d}$`, maxName-1))
	notInName   = regexp.MustCompile(`^\W|[^\w.-]`)
)

// CheckName returns an error unless a job can have this name, which becomes that of a folder.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("%.100q is not a valid job name: want up to %d letters, digits and underscores, with dots and dashes between them", name, maxName)
	}
	return nil
}

// defaultName returns the name to try for the nth job of a program, counted from 1.
func defaultName(program string, n int) string {
	const roomForNumber = 8
	name := fmt.Sprintf("%.*s", maxName-roomForNumber, notInName.ReplaceAllString(program, "_"))
	if n > 1 {
		return fmt.Sprintf("%s-%d", name, n)
	}
	return name
}
