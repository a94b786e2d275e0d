package hubdir

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// ErrIncomplete means that a directory lacks something that it had.
var ErrIncomplete = errors.New("it is incomplete or damaged")

const (
	incompleteAdvice = "If it is a copy, copy it again, into an empty directory. Otherwise restore a backup. " +
		`To keep what is intact, and lose all changes from the first damaged one on, write {"salvage": true} into ` + RecordName + ", and try again"

	toThreeAdvice  = "to move its data to three hubs, run `distgear restore DIR NEW --hubs NAME,NAME,NAME`, and start each hub on its directory in NEW"
	toOneAdvice    = "to continue with one hub, run `distgear backup` while two of the three run, and start the hub on that backup. " + lastCopyAdvice
	lastCopyAdvice = "If the other two are permanently lost, `distgear restore DIR NEW --one-of-three` takes what this directory has"
)

var errNoRecord = errors.New(RecordName + " is missing")

// An incompleteError is an ErrIncomplete with its cause and with advice.
type incompleteError struct{ cause error }

func (e incompleteError) Error() string {
	return fmt.Sprintf("%v: %v. %s", ErrIncomplete, e.cause, incompleteAdvice)
}

func (e incompleteError) Unwrap() []error { return []error{ErrIncomplete, e.cause} }

// Incomplete returns an ErrIncomplete with its cause, and with advice for a hub that has no other to copy from.
func Incomplete(cause error) error { return incompleteError{cause} }

// check returns an error if the directory is not the owner's, or is a single hub's and incomplete.
// loadErr is the error of load.
func (d *Dir) check(loadErr error) error {
	err := loadErr
	if err == nil && !d.WantsSalvage() {
		err = d.checkWhole()
	}
	found, isDamage := errors.AsType[incompleteError](err)
	switch {
	case err == nil:
		return d.checkOwner()
	case !isDamage:
		return err
	case d.owner.Hubs == 1 && d.found.Hubs > 1:
		return errOneOfThree
	case d.owner.Hubs == 1:
		return err
	}

	// The record has a checksum. The files that tell the owner may be the damaged ones.
	d.damage = found.cause
	if (Owner{d.found.Cluster, d.found.Hubs, d.found.Hub}) == d.owner {
		return nil
	}
	if d.found.Hubs == 1 {
		return errSingle
	}
	return d.checkOwner()
}

var (
	errOneOfThree = errors.New("it belongs to one of three hubs, which would become a second cluster if it ran alone: start it with its --name, --route and --peers; " + toOneAdvice)
	errSingle     = errors.New("it belongs to a single hub, and three hubs would start without its data: start it without --peers; " + toThreeAdvice)
)

// checkOwner returns an error if the files show that the directory is not the owner's.
func (d *Dir) checkOwner() error {
	log, owner := d.log(), d.owner
	if !log.HasData && len(log.Groups) == 0 {
		if others := clusters(d.stored); len(others) > 0 {
			return fmt.Errorf("it has the data of the cluster %q, and none of %q: start the hub with --cluster %s, or give it another directory", others[0], owner.Cluster, others[0])
		}
		if log.Replicas != 1 || owner.Hubs == 1 {
			return nil
		}
	}

	switch hubs := hubsOf(log); {
	case hubs > 1 && owner.Hubs == 1:
		return errOneOfThree
	case hubs == 1 && owner.Hubs > 1:
		return errSingle
	case hubs > 1 && d.found.Hub != owner.Hub && d.stored.Voters() >= owner.Hubs && !d.stored.Votes(owner.Hub):
		return fmt.Errorf("none of its cluster's hubs is named %q, and a fourth name would take part in their votes: start the hub with the --name that it had%s", owner.Hub, d.recordedName())
	}
	return nil
}

func (d *Dir) recordedName() string {
	if d.found.Hub == "" {
		return ""
	}
	return fmt.Sprintf(", %q", d.found.Hub)
}

// hubsOf returns the number of hubs that a log was last kept by.
func hubsOf(log broker.StoredStream) int {
	if log.Replicas > 1 || log.Replicas == 0 && len(log.Groups) > 0 {
		return 3
	}
	return 1
}

// checkWhole returns an error if the files show that something is missing.
func (d *Dir) checkWhole() error {
	if len(d.found.Files) > 0 {
		difference, err := compareFiles(d.path, d.found.Files)
		if difference != nil {
			return Incomplete(difference)
		}
		// The checksums of a backup cover all that is needed. The list lacks Raft's snapshots.
		if err != nil || d.found.Files[0].SHA256 != "" && d.found.Hubs == 1 {
			return err
		}
		return d.verifyFiles()
	}

	name, log := ledger.LogName(d.owner.Cluster), d.log()
	values := d.stored.Streams[broker.ObjectStream(name)]
	switch {
	case !d.recorded && (d.state != stateUnknown || log.Replicas == 1 && log.Description == Recorded):
		return Incomplete(errNoRecord)
	case d.owner.Hubs > 1 || hubsOf(log) > 1 || values.Replicas > 1:
		// A replica that was killed while it was being filled may lack any of the following.
	case !log.HasData && (values.HasData || d.found.Cluster == d.owner.Cluster && d.found.Record > 0):
		return Incomplete(fmt.Errorf("the log %s is missing", name))
	case log.HasData && log.Replicas == 0:
		return Incomplete(fmt.Errorf("the log %s lacks its configuration", name))
	case values.HasData && values.Replicas == 0:
		return Incomplete(errors.New("the store of the large values lacks its configuration"))
	}
	return d.verifyFiles()
}

// CheckEnd returns an error if a single hub's open store ends before the recorded end.
func (d *Dir) CheckEnd(end End) error {
	switch was := d.found.End; {
	case d.found.Cluster != d.owner.Cluster:
	case end.Record < was.Record:
		return Incomplete(fmt.Errorf("the log %s ends at record %d, but had come to %d", ledger.LogName(d.owner.Cluster), end.Record, was.Record))
	case end.Values < was.Values:
		return Incomplete(fmt.Errorf("large values are missing: their store ends at part %d, but had come to %d", end.Values, was.Values))
	}
	return nil
}

// clusters returns the names of the clusters whose logs have data.
func clusters(stored broker.Stored) (names []string) {
	for _, stream := range slices.Sorted(maps.Keys(stored.Streams)) {
		if name, ok := strings.CutPrefix(stream, ledger.LogName("")); ok && stored.Streams[stream].HasData {
			names = append(names, name)
		}
	}
	return names
}

// HasLog reports whether the directory at path has records of a cluster. It does not lock the directory.
func HasLog(path, cluster string) bool {
	stored, _ := broker.ReadStored(path) // what cannot be read is not hidden by this start
	return stored.Streams[ledger.LogName(cluster)].HasData
}

// ReadOwner returns the Cluster and the Hubs of the records that the directory at path has, if it has any. It does not
// lock the directory.
func ReadOwner(path string) (owner Owner, ok bool) {
	stored, _ := broker.ReadStored(path) // as in HasLog
	for _, name := range clusters(stored) {
		if !ok || owner.Hubs > 1 {
			owner, ok = Owner{Cluster: name, Hubs: hubsOf(stored.Streams[ledger.LogName(name)])}, true
		}
	}
	return owner, ok
}

// LogGroups returns the broker.StoredStream.Groups of a cluster's log in the directory at path, without locking it.
func LogGroups(path, cluster string) []string {
	stored, _ := broker.ReadStored(path) // as in HasLog
	return stored.Streams[ledger.LogName(cluster)].Groups
}

// LastNode returns the life of the node whose hub has opened the directory last, or 0 if that hub had no node.
func LastNode(path string) uint64 {
	note, _ := os.ReadFile(filepath.Join(path, broker.LockName)) // a directory without a note has had no node
	node, _, _ := strings.Cut(string(note), "\n")
	life, _ := strconv.ParseUint(node, 16, 64)
	return life
}

// Nested returns a folder of this directory that is a hub's directory itself, if this one has no
// data. `cp` makes such a folder when its target exists. Otherwise Nested returns "".
func (d *Dir) Nested() string {
	if d.log().HasData {
		return ""
	}

	entries, _ := os.ReadDir(d.path) // Open has read it
	for _, e := range entries {
		if path := filepath.Join(d.path, e.Name()); e.IsDir() && e.Name() != AsideName && HasLog(path, d.owner.Cluster) {
			return path
		}
	}
	return ""
}

// Problems returns what is wrong with a directory that is in use. Releases that refused no start
// have left such states, and their hubs must go on serving.
func (d *Dir) Problems() (problems []ledger.DirectoryProblem) {
	stored, err := broker.ReadStored(d.path)
	if err != nil {
		return nil // the store fails too, and that is reported
	}
	add := func(what, do string) {
		problems = append(problems, ledger.DirectoryProblem{Hub: d.owner.Hub, What: what, Do: do})
	}

	for _, other := range clusters(stored) {
		if other != d.owner.Cluster {
			add(fmt.Sprintf("also has data of the cluster %q, which no hub serves", other),
				fmt.Sprintf("stop the hub, and start it on the result of `distgear restore DIR NEW --cluster %s`. With --cluster %s, that command saves the other data", d.owner.Cluster, other))
		}
	}

	if d.owner.Hubs > 1 && stored.Voters() > d.owner.Hubs {
		add(fmt.Sprintf("counts the votes of %d hubs, since a hub has changed its name: the cluster may stop when one more is away", stored.Voters()),
			"make a backup, and move to new directories with `distgear restore BACKUP NEW --hubs NAME,NAME,NAME`")
	}
	return problems
}
