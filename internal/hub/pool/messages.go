package pool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
)

// The claims of confined connections begin with these. No node has such a name.
const (
	WorkerClaim = "distgear.worker/"
	UploadClaim = "distgear.upload/"
)

// Subject returns the subject on which the hubs of a cluster receive requests.
func Subject(prefix string) string { return prefix + ".programs.pool" }

// Times.
const (
	BeatEvery = time.Second      // workers and uploaders repeat their state
	Lease     = 10 * time.Second // after which the hub forgets a silent one
)

// Limits.
const (
	PieceSize   = 256 << 10 // bytes of a file in one message
	MaxWorkers  = 4096      // in a pool
	MaxOffers   = 1024      // at once
	MaxStored   = 1 << 30   // bytes of all offers' files at a hub
	MaxPatterns = 32        // of a worker
	MaxName     = 255       // bytes of a name or a pattern

	maxFailure = 1000     // bytes
	maxHeader  = 64 << 10 // bytes of a message's JSON
)

// A Request is a message to the hub. Workers and hubs of different releases meet, so fields may
// only be added. It has one of Worker, Offer, Fetch and Put.
type Request struct {
	From uint64 `json:"from"` // names the subject of the answers; of an uploader it also identifies the offer

	Worker *Worker `json:"worker,omitempty"`
	Offer  *Offer  `json:"offer,omitempty"`
	Fetch  *Piece  `json:"fetch,omitempty"` // from a worker
	Put    *Piece  `json:"put,omitempty"`   // from an uploader, with Data
	Bye    bool    `json:"bye,omitempty"`   // with Worker or Offer: it is withdrawn

	Identity string `json:"-"` // of a confined sender, as its hub has verified
	Data     []byte `json:"-"`
}

// Worker is the state of a worker.
type Worker struct {
	Name     string   `json:"name"`
	Host     string   `json:"host"`
	Platform string   `json:"platform"` // "linux/amd64"
	Patterns []string `json:"patterns"` // as for path.Match

	Serves   uint64 `json:"serves,omitempty"`   // the offer for which it works
	Finished uint64 `json:"finished,omitempty"` // the last offer for which it has worked
	Failure  string `json:"failure,omitempty"`  // why it has given that one up
}

// Offer is a program run that wants workers.
type Offer struct {
	Name     string  `json:"name"` // which the patterns must match
	Run      string  `json:"run"`  // the name of the run: Name, with a number if that was taken
	Durable  bool    `json:"durable,omitempty"`
	Workers  int     `json:"workers"`
	Platform string  `json:"platform"`
	Agent    ship.ID `json:"agent"`
	Program  ship.ID `json:"program"`
	User     string  `json:"user"` // what the uploader says of itself; not verified

	Bases []ship.ID `json:"bases,omitempty"` // earlier builds, against which the uploader can pack the program

	Staffed bool `json:"staffed,omitempty"` // a hub has given it its workers
	Begun   bool `json:"begun,omitempty"`   // home waits for them no longer
}

// A Piece is a part of a packed file.
type Piece struct {
	Hash   string `json:"hash"`
	Base   string `json:"base,omitempty"` // the hash of the build against which the file is packed
	Offset int    `json:"offset"`
	Total  int    `json:"total,omitempty"` // bytes of the packed file; zero if the hub does not know that yet
}

// An Answer is a message of the hub. The hub also sends one unasked when it has news.
type Answer struct {
	To uint64 `json:"-"`

	Refusal string  `json:"refusal,omitempty"`
	Job     *Job    `json:"job,omitempty"`    // to a worker
	Over    uint64  `json:"over,omitempty"`   // to a worker: this offer is gone
	Status  *Status `json:"status,omitempty"` // to an uploader

	// Piece answers a Fetch, with Data unless the hub has none yet. For an uploader it says from
	// where the hub wants a file.
	Piece *Piece `json:"piece,omitempty"`
	Data  []byte `json:"-"`
}

// A Job is an offer that a worker is to serve.
type Job struct {
	ID    uint64 `json:"id"`
	Offer Offer  `json:"offer"`
	By    string `json:"by,omitempty"` // the uploader's verified identity
}

// Status tells an uploader how its offer fares.
type Status struct {
	Staffed bool `json:"staffed"` // the offer has got its workers, all at once

	// The workers that it has or could have now; those that work or are kept for other runs; and
	// those that match its name, but are of another platform.
	Come    int      `json:"come"`
	Busy    int      `json:"busy,omitempty"`
	Foreign int      `json:"foreign,omitempty"`
	Others  []string `json:"others,omitempty"` // some of those other runs

	Failures []string `json:"failures,omitempty"` // the latest, each with the worker's name
}

// Encode returns the message. Its first line is empty: that is where Sign puts the identity.
func (r *Request) Encode() []byte { return encode([]byte{'\n'}, r, r.Data) }

// Encode returns the message.
func (a *Answer) Encode() []byte { return encode(nil, a, a.Data) }

func encode(b []byte, header any, data []byte) []byte {
	line, _ := json.Marshal(header) // strings and numbers
	return append(append(append(b, line...), '\n'), data...)
}

// Sign adds the identity of its sender to an encoded Request that has none.
func Sign(message []byte, identity string) []byte {
	return append(strconv.AppendQuote(nil, identity), message...)
}

// ParseRequest returns a request and reports whether it was well formed. Data points into message.
func ParseRequest(message []byte) (r Request, ok bool) {
	identity, rest, _ := bytes.Cut(message, []byte{'\n'})
	r.Data, ok = parse(rest, &r)
	if len(identity) > 0 {
		var err error
		r.Identity, err = strconv.Unquote(string(identity))
		ok = ok && err == nil
	}
	return r, ok && r.From != 0
}

// ParseAnswer is ParseRequest for an Answer.
func ParseAnswer(message []byte) (a Answer, ok bool) {
	a.Data, ok = parse(message, &a)
	return a, ok
}

func parse(message []byte, header any) (data []byte, ok bool) {
	line, data, _ := bytes.Cut(message, []byte{'\n'})
	return data, len(line) <= maxHeader && len(data) <= PieceSize && json.Unmarshal(line, header) == nil
}

// Check returns all faults of a worker's description.
func (w *Worker) Check() error {
	faults := []error{checkName("the worker's name", w.Name), checkName("the host's name", w.Host), checkName("the platform", w.Platform)}
	if len(w.Patterns) == 0 || len(w.Patterns) > MaxPatterns {
		return errors.Join(append(faults, fmt.Errorf("there are %d patterns: want 1 to %d", len(w.Patterns), MaxPatterns))...)
	}

	for _, pattern := range w.Patterns {
		if err := checkName("a pattern", pattern); err != nil {
			faults = append(faults, err)
		} else if _, err := path.Match(pattern, ""); err != nil {
			faults = append(faults, fmt.Errorf("the pattern %q is malformed: it may have *, ? and [a-z]", pattern))
		}
	}
	return errors.Join(faults...)
}

// Matches reports whether the worker takes runs of this name.
func (w *Worker) Matches(name string) bool {
	for _, pattern := range w.Patterns {
		if matches, _ := path.Match(pattern, name); matches {
			return true
		}
	}
	return false
}

// Check returns all faults of an offer.
func (o *Offer) Check() error {
	faults := []error{
		checkName("the program's name", o.Name), checkName("the run's name", o.Run), checkName("the platform", o.Platform),
		checkName("the user's name", o.User), o.Agent.Check(), o.Program.Check(),
	}
	if o.Workers < 1 || o.Workers > MaxWorkers {
		faults = append(faults, fmt.Errorf("it asks for %d workers: want 1 to %d", o.Workers, MaxWorkers))
	}
	if len(o.Bases) > ship.MaxBases {
		return errors.Join(append(faults, fmt.Errorf("it names %d earlier builds: want at most %d", len(o.Bases), ship.MaxBases))...)
	}

	for _, base := range o.Bases {
		faults = append(faults, base.Check())
	}
	return errors.Join(faults...)
}

func checkName(what, name string) error {
	if name == "" || len(name) > MaxName || name != ship.Printable(name) {
		return fmt.Errorf("%s is %.300q: want 1 to %d bytes that can be printed", what, name, MaxName)
	}
	return nil
}
