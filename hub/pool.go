package hub

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/broker"
)

// poolServer connects a pool.State to the standing workers and the uploaders. All hubs receive
// their requests, and only the one that decides answers.
//
// Answers are published with mu held, which keeps them in order.
type poolServer struct {
	hub *instance

	mu     sync.Mutex
	state  pool.State
	audit  func(pool.Upload) // nil if there is no gateway in this process
	closed bool              // no further goroutine may start
}

// AuditUploads implements [Hub.AuditUploads].
func (h *instance) AuditUploads(record func(pool.Upload)) {
	h.pool.mu.Lock()
	defer h.pool.mu.Unlock()
	h.pool.audit = record
}

// servePool starts the poolServer, which ends with the hub's goroutines and its connection.
func (h *instance) servePool() error {
	if _, err := h.conn.Subscribe(pool.Subject(h.prefix), h.pool.handleRequest); err != nil {
		return err
	}
	h.wg.Go(h.pool.tickLoop)
	return nil
}

func (srv *poolServer) decides() bool {
	srv.hub.mu.Lock()
	defer srv.hub.mu.Unlock()
	return srv.hub.authority != nil
}

func (srv *poolServer) handleRequest(message []byte) {
	if !srv.decides() {
		return
	}
	request, ok := pool.ParseRequest(message)

	srv.mu.Lock()
	defer srv.mu.Unlock()
	if !ok || srv.closed {
		return
	}
	answers, upload := srv.state.Handle(time.Now(), &request)
	srv.publish(answers)
	if audit := srv.audit; upload != nil {
		srv.hub.wg.Go(func() { srv.admit(*upload, audit) })
	}
}

// admit records an upload, and only then lets it have workers.
func (srv *poolServer) admit(u pool.Upload, audit func(pool.Upload)) {
	srv.hub.log.Info("audit: a program is offered to workers", "who", cmp.Or(u.Identity, "unconfined"), "claimed", u.User,
		"run", u.Run, "workers", u.Workers, "program", u.Program.Hash, "agent", u.Agent.Hash)
	if audit != nil {
		audit(u)
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.publish(srv.state.Admit(time.Now(), u.ID))
}

func (srv *poolServer) publish(answers []pool.Answer) {
	for _, answer := range answers {
		_ = srv.hub.conn.Publish(ledger.ProgramAnswerSubject(srv.hub.prefix, answer.To), answer.Encode()) // the client asks again
	}
}

func (srv *poolServer) tickLoop() {
	ticker := time.NewTicker(pool.BeatEvery)
	defer ticker.Stop()

	for last, stopping := time.Now(), false; !stopping; last = time.Now() {
		select {
		case <-ticker.C:
		case <-srv.hub.ctx.Done():
			stopping = true
		}
		decides := srv.decides()

		srv.mu.Lock()
		switch srv.closed = stopping; {
		case stopping:
		case !decides || time.Since(last) > pool.Lease/2:
			// A hub that stands by or stood still must not tell workers that their runs are over.
			srv.state = pool.State{}
		default:
			srv.publish(srv.state.Tick(time.Now()))
		}
		srv.mu.Unlock()
	}
}

// workers returns the standing workers.
func (srv *poolServer) workers() []status.Worker {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	return srv.state.Workers()
}

// isPoolClient reports whether a claim is that of a standing worker or of an uploader.
func isPoolClient(claim string) bool {
	return isUploader(claim) || strings.HasPrefix(claim, pool.WorkerClaim)
}

func isUploader(claim string) bool { return strings.HasPrefix(claim, pool.UploadClaim) }

// isOwnPoolRequest reports whether a worker or an uploader may send a message. Only a connection with
// the claim of an uploader, which needs the right upload, may make an offer.
func isOwnPoolRequest(s *broker.Sender, message []byte) bool {
	r, ok := pool.ParseRequest(message)
	if !ok || message[0] != '\n' || r.From != s.Life {
		return false
	}
	if isUploader(s.Name) {
		return r.Worker == nil && r.Fetch == nil
	}
	return r.Offer == nil && r.Put == nil && (r.Worker == nil || pool.WorkerClaim+r.Worker.Name == s.Name)
}

// Sign implements broker.Signer, so that the audit has the identity of an uploader.
func (*policy) Sign(s *broker.Sender, identity string, message []byte) []byte {
	if isUploader(s.Name) {
		return pool.Sign(message, identity)
	}
	return message
}
