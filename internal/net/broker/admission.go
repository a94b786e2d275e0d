package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// The limits of a server with a Policy. docs/reference/limits.md states them.
const (
	maxConnections   = 16384 // of one confined identity
	maxSubscriptions = 4096  // of one connection
)

const (
	reviewInterval = 500 * time.Millisecond

	// lingerReviews is for how many reviews a closed connection is remembered: its last messages
	// may not have reached the forwarder yet.
	lingerReviews = 10
)

// Proof is what a client has presented.
type Proof struct {
	Token       string
	Certificate *x509.Certificate // verified; nil if there is none
	Claim       string            // the node that it wants to be; empty: it wants no confinement
}

// Policy decides about the clients that lack the server's own token. It is called concurrently.
type Policy interface {
	// Admit returns the name of the client's identity, if it has one, and an error if the client is
	// refused. The server asks again twice a second while the client is connected.
	Admit(p Proof) (identity string, err error)

	// Readable returns the subjects to which a confined connection may subscribe.
	Readable(s *Sender) []string

	// CheckMessage returns an error if a confined connection may not send this message.
	CheckMessage(s *Sender, subject string, data []byte) error

	// MayUsePairs reports whether s may use Conn.PairSubject, which bypasses CheckMessage.
	MayUsePairs(s *Sender) bool

	// OwnsReply reports whether notices of undelivered messages to this subject go to s alone.
	OwnsReply(s *Sender, reply string) bool

	// ObjectLog returns the log whose store has the named object, or an error if s
	// may not use that object.
	ObjectLog(s *Sender, name string) (string, error)
}

// A Signer is a Policy that tells receivers the identity of a confined sender, which the sender
// cannot prove to them.
type Signer interface {
	// Sign returns what is forwarded in place of a message that CheckMessage has accepted.
	Sign(s *Sender, identity string, data []byte) []byte
}

// admission applies a Policy to the connections of a server.
//
// The server calls Check on each client's goroutine. reviewLoop ends the connections that the policy
// no longer admits, and forgets closed ones. The messages of confined connections pass through conn
// (forward.go, transfer.go). mu and account.mu are leaf locks.
type admission struct {
	policy         Policy
	token          string // the cluster's; may be empty
	ownToken       string // of connections inside this process
	maxConnections int
	logger         *serverLogger

	nats      *server.Server
	conn      *Conn
	storeConn *Conn         // for the object store, whose chunks must not delay beats
	ready     chan struct{} // closed when conn forwards
	stores    sync.Map      // the name of a log to its *Objects
	transfers chan struct{} // a semaphore of maxTransfers

	ctx    context.Context // of the goroutines; cancelled with mu held
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu       sync.Mutex
	clients  map[uint64]*client  // by the server's ID of the connection
	byLife   map[uint64]*client  // the latest connection of each confined sender
	accounts map[string]*account // by identity
}

// client is an admitted connection.
type client struct {
	id       uint64 // the server's, which grows
	proof    Proof
	identity string
	sender   *Sender  // nil unless confined
	account  *account // nil unless confined

	closedReviews int // belongs to reviewLoop
}

// newAdmission installs cfg.Policy in opts. Confined clients wait until start is called.
func newAdmission(opts *server.Options, cfg *ServerConfig, logger *serverLogger) *admission {
	a := &admission{
		policy: cfg.Policy, token: cfg.Token, ownToken: rand.Text(), logger: logger,
		maxConnections: cmp.Or(cfg.maxConnections, maxConnections),
		ready:          make(chan struct{}), transfers: make(chan struct{}, maxTransfers),
		clients: map[uint64]*client{}, byLife: map[uint64]*client{}, accounts: map[string]*account{},
	}
	a.ctx, a.cancel = context.WithCancel(context.Background())

	logger.hasAdmission = true
	opts.CustomClientAuthentication, opts.CustomRouterAuthentication, opts.MaxSubs = a, a, maxSubscriptions
	if cfg.Cluster != nil {
		opts.Cluster.Username = "distgear" // without one, the server lets routes speak before they are checked

		// If other servers saw these subjects, a message could be forwarded twice.
		opts.Cluster.Permissions = &server.RoutePermissions{Import: &server.SubjectPermission{Deny: []string{localSubjects}}}
	}
	return a
}

func (a *admission) start(s *Server) error {
	conn, err := Dial(a.ctx, ConnConfig{Server: s, Name: "distgear forwarder", Logger: a.logger.log})
	if err != nil {
		return err
	}
	a.nats, a.conn = s.nats, conn
	if a.storeConn, err = Dial(a.ctx, ConnConfig{Server: s, Name: "distgear values", Logger: a.logger.log}); err != nil {
		return err
	}

	_, err = conn.subscribe(fromPrefix+">", a.queueMessage)
	_, noticeErr := conn.Undelivered(noticePrefix, a.forwardNotice)
	close(a.ready)
	a.wg.Go(a.reviewLoop)
	return errors.Join(err, noticeErr)
}

func (a *admission) close() {
	a.mu.Lock()
	a.cancel()
	a.mu.Unlock()

	a.wg.Wait()
	for _, conn := range []*Conn{a.conn, a.storeConn} {
		if conn != nil {
			conn.Close()
		}
	}
}

// Check implements server.Authentication.
func (a *admission) Check(conn server.ClientAuthentication) bool {
	if (tokenAuth{a.ownToken}).Check(conn) {
		return true
	}

	c, name := &client{id: conn.GetID(), proof: proofOf(conn), identity: "the cluster's token"}, conn.GetOpts().Name
	from, _, _ := net.SplitHostPort(fmt.Sprint(conn.RemoteAddress()))
	var err error
	if a.token == "" || c.proof.Claim != "" || !(tokenAuth{a.token}).Check(conn) {
		if c.identity, err = a.policy.Admit(c.proof); err == nil && conn.Kind() == server.CLIENT {
			err = a.register(conn, c)
		}
	}

	switch {
	case err == nil && conn.Kind() == server.CLIENT:
		a.logger.log.Info("admitted a connection", "identity", c.identity, "as", cmp.Or(c.proof.Claim, strings.TrimSuffix(name, mayClaimSuffix)), "from", from)
	case err == nil:
	case conn.Kind() == server.ROUTER:
		a.warn("refused another hub", c, from, fmt.Errorf("%w: %s", err, routeRightAdvice))
	case c.identity != "" && c.proof.Claim == "" && strings.HasSuffix(name, mayClaimSuffix): // its next attempt counts
	default:
		a.warn("refused a connection", c, from, err)
	}
	return err == nil
}

// proofOf returns what a client or another hub has presented. Both listeners end a handshake with a
// certificate that they cannot verify.
func proofOf(conn server.ClientAuthentication) Proof {
	opts := conn.GetOpts()
	p := Proof{Token: opts.Token, Claim: opts.Username}
	if conn.Kind() == server.ROUTER {
		p = Proof{Token: opts.Password}
	}
	if state := conn.GetTLSConnectionState(); state != nil && len(state.PeerCertificates) > 0 {
		p.Certificate = state.PeerCertificates[0]
	}
	return p
}

// register records a client that the policy admits, and confines it if it has a claim.
func (a *admission) register(conn server.ClientAuthentication, c *client) error {
	if len(c.proof.Claim) > maxClaimBytes {
		return errors.New("its name is too long")
	}
	if c.proof.Claim != "" {
		c.sender = deriveSender(c.proof.Claim, conn.GetOpts().Password)
		conn.RegisterUser(&server.User{Permissions: a.permissions(c.sender)})
		select {
		case <-a.ready:
		case <-a.ctx.Done():
		}
	}

	id := c.id
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.clients[id] != nil {
		return errors.New("it has signed in already")
	}

	if c.sender != nil {
		if c.account = a.accounts[c.identity]; c.account == nil {
			c.account = &account{transfers: make(chan struct{}, maxTransfersEach)}
			a.accounts[c.identity] = c.account
		}
		if c.account.connections >= a.maxConnections {
			return fmt.Errorf("its identity has %d connections, which is the limit", a.maxConnections)
		}
		c.account.connections++

		// An attempt that the node has given up may get here after its successor.
		if other := a.byLife[c.sender.Life]; other == nil || other.id < id {
			a.byLife[c.sender.Life] = c
		}
	}
	a.clients[id] = c
	return nil
}

func (a *admission) permissions(s *Sender) *server.Permissions {
	life := lifeToken(s.Life)
	publish := []string{fromPrefix + life + ">", uploadPrefix + life + "*"}
	if a.policy.MayUsePairs(s) {
		publish = append(publish, pairPrefix+"*."+senderToken(s.Life, s.Name))
	}

	return &server.Permissions{
		Publish:   &server.SubjectPermission{Allow: publish},
		Subscribe: &server.SubjectPermission{Allow: append(a.policy.Readable(s), fetchPrefix+life+"*", pairPrefix+life+"*")},
	}
}

func (a *admission) reviewLoop() {
	ticker := time.NewTicker(reviewInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			a.review()
		case <-a.ctx.Done():
			return
		}
	}
}

func (a *admission) review() {
	a.mu.Lock()
	clients := maps.Clone(a.clients)
	a.mu.Unlock()

	for id, c := range clients {
		if a.nats.GetClient(id) == nil {
			if c.closedReviews++; c.closedReviews > lingerReviews {
				a.forget(id, c)
			}
		} else if _, err := a.policy.Admit(c.proof); err != nil {
			_ = a.nats.DisconnectClientByID(id) // fails if the connection has just closed
			a.warn("ended a connection", c, "", err)
		}
	}
}

func (a *admission) forget(id uint64, c *client) {
	a.mu.Lock()
	defer a.mu.Unlock()

	delete(a.clients, id)
	if c.sender == nil {
		return
	}
	if a.byLife[c.sender.Life] == c {
		delete(a.byLife, c.sender.Life)
	}
	if c.account.connections--; c.account.connections == 0 {
		delete(a.accounts, c.identity)
	}
}

// warn logs what was done to a client, at most once per repeatInterval for each identity and host.
// It shortens the texts that the client chose.
func (a *admission) warn(what string, c *client, from string, reason error) {
	a.logger.logThrottled(func(_ string, attrs ...any) {
		if from != "" {
			attrs = append(attrs, "from", from)
		}
		a.logger.log.With("identity", c.identity, "as", fmt.Sprintf("%.300s", c.proof.Claim), "reason", fmt.Sprintf("%.500s", reason)).Warn(what, attrs...)
	}, what+" "+c.identity+" "+from)
}
