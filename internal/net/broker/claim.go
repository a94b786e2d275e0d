package broker

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"strconv"
	"strings"
	"sync/atomic"
)

// A confined connection may speak for one node only (docs/adr/confined-nodes.md). The client claims a
// name and presents a secret of its own choice. The server derives from both the IDs that the
// connection may use. Every server derives the same IDs, and no client can choose another's.

const (
	// SessionsPerClaim is how many sessions with the ledger one connection may begin. Subject
	// permissions are fixed when a client connects, so it connects again for more.
	SessionsPerClaim = 16

	// stretching is the number of hashes per ID. IDs have only about 60 bits, so a search for a
	// secret that gives the ID of another node must be slow.
	stretching = 2048

	// mayClaimSuffix ends the name of a connection that presents a claim if it is refused without.
	mayClaimSuffix = " (confinable)"

	maxClaimBytes = 512
)

// The subjects between a confined connection and its own server. The sender's life follows.
const (
	localSubjects = "_DG.>"
	fromPrefix    = "_DG.from." // then the subject to which the message is to be forwarded
	uploadPrefix  = "_DG.up."   // then the ID of a transfer
	fetchPrefix   = "_DG.down." // then the ID of a transfer
)

// Sender is what a confined connection has proved. It never changes.
type Sender struct {
	Name         string // of the node
	Life         uint64 // the ID of its endpoint
	FirstSession uint64 // the first of SessionsPerClaim consecutive IDs
}

// HasSession reports whether a session with the ledger is the sender's.
func (s *Sender) HasSession(id uint64) bool { return id-s.FirstSession < SessionsPerClaim }

// deriveSender returns the sender that a name and a password prove. The password is a secret, a dot,
// and the number of a block of sessions.
func deriveSender(name, password string) *Sender {
	secret, _, _ := strings.Cut(password, ".")
	return &Sender{
		Name:         name,
		Life:         confinedLives<<60 | deriveID(secret, "distgear life of "+name)>>3,
		FirstSession: deriveID(password, "distgear sessions of "+name) &^ (SessionsPerClaim - 1),
	}
}

// deriveID returns 63 bits.
func deriveID(secret, purpose string) uint64 {
	digest := sha256.Sum256([]byte(secret))
	key, _ := pbkdf2.Key(sha256.New, string(digest[:]), []byte(purpose), stretching, sha256.Size) // the lengths are valid, also in FIPS mode
	return binary.BigEndian.Uint64(key) >> 1
}

// lifeToken returns a life as a part of a subject, with a final dot.
func lifeToken(life uint64) string { return strconv.FormatUint(life, 16) + "." }

// claim is the client's side of a confined connection.
type claim struct {
	name, secret string
	life         uint64
	prefix       string        // of all subjects that the client publishes to
	transfers    chan struct{} // a semaphore of maxTransfersEach; more would only wait at the server

	block    atomic.Uint64 // of sessions, for the next connection
	sessions uint64        // used in that block; only NextSession touches it
}

func newClaim(name, secret string) *claim {
	c := &claim{name: name, secret: cmp.Or(secret, rand.Text()), transfers: make(chan struct{}, maxTransfersEach)}
	c.life = deriveSender(c.userInfo()).Life
	c.prefix = fromPrefix + lifeToken(c.life)
	return c
}

// userInfo returns the claim as a user and a password of NATS.
func (c *claim) userInfo() (user, password string) {
	return c.name, c.secret + "." + strconv.FormatUint(c.block.Load(), 10)
}

// Confined reports whether the server lets this connection speak only for ConnConfig.Claim. The
// caller must then take its IDs from Life and NextSession. The answer never changes.
func (c *Conn) Confined() bool { return c.claim != nil }

// Life returns the ID of the endpoint of a confined connection.
func (c *Conn) Life() uint64 { return c.claim.life }

// NextSession returns an unused session ID of a confined connection. Earlier sessions must have
// ended. If it returns false, the connection is being renewed, and the caller tries again when it is
// up. Calls must not overlap.
func (c *Conn) NextSession() (id uint64, ok bool) {
	if c.claim.sessions == SessionsPerClaim {
		c.claim.sessions = 0
		c.claim.block.Add(1)
		_ = c.nc.ForceReconnect() // fails only when the connection is closed
		return 0, false
	}

	id = deriveSender(c.claim.userInfo()).FirstSession + c.claim.sessions
	c.claim.sessions++
	return id, true
}

// outgoing returns the subject to publish to, so that a message arrives at subject.
func (c *Conn) outgoing(subject string) string {
	if c.claim == nil || strings.HasPrefix(subject, pairPrefix) {
		return subject
	}
	return c.claim.prefix + subject
}
