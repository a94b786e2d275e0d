package programhub

import (
	"cmp"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
)

// poolServer connects a pool.State to the standing workers and the uploaders. All hubs receive
// their requests, and only the one that decides answers.
//
// Answers are published with mu held, which keeps them in order.
type poolServer struct {
	srv *Server

	mu     sync.Mutex
	state  pool.State
	audit  func(pool.Upload) // nil if there is no gateway in this process
	closed bool              // no further goroutine may start
}

// AuditUploads makes the server call record before it passes a program to workers.
func (srv *Server) AuditUploads(record func(pool.Upload)) {
	srv.pool.mu.Lock()
	defer srv.pool.mu.Unlock()
	srv.pool.audit = record
}

// servePool starts the poolServer, which ends with the hub's goroutines and its connection.
func (srv *Server) servePool() error {
	if _, err := srv.host.Conn().Subscribe(pool.Subject(srv.prefix), srv.pool.handleRequest); err != nil {
		return err
	}
	srv.wg.Go(srv.pool.tickLoop)
	return nil
}

func (p *poolServer) decides() bool {
	_, decides := p.srv.host.Ledger()
	return decides
}

func (p *poolServer) handleRequest(message []byte) {
	if !p.decides() {
		return
	}
	request, ok := pool.ParseRequest(message)

	p.mu.Lock()
	defer p.mu.Unlock()
	if !ok || p.closed {
		return
	}
	answers, upload := p.state.Handle(time.Now(), &request)
	p.publish(answers)
	if audit := p.audit; upload != nil {
		p.srv.wg.Go(func() { p.admit(*upload, audit) })
	}
}

// admit records an upload, and only then lets it have workers.
func (p *poolServer) admit(u pool.Upload, audit func(pool.Upload)) {
	p.srv.log.Info("audit: a program is offered to workers", "who", cmp.Or(u.Identity, "unconfined"), "claimed", u.User,
		"run", u.Run, "workers", u.Workers, "program", u.Program.Hash, "agent", u.Agent.Hash)
	if audit != nil {
		audit(u)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.publish(p.state.Admit(time.Now(), u.ID))
}

func (p *poolServer) publish(answers []pool.Answer) {
	for _, answer := range answers {
		_ = p.srv.host.Conn().Publish(ledger.ProgramAnswerSubject(p.srv.prefix, answer.To), answer.Encode()) // the client asks again
	}
}

func (p *poolServer) tickLoop() {
	ticker := time.NewTicker(pool.BeatEvery)
	defer ticker.Stop()

	for last, stopping := time.Now(), false; !stopping; last = time.Now() {
		select {
		case <-ticker.C:
		case <-p.srv.ctx.Done():
			stopping = true
		}
		decides := p.decides()

		p.mu.Lock()
		switch p.closed = stopping; {
		case stopping:
		case !decides || time.Since(last) > pool.Lease/2:
			// A hub that stands by or stood still must not tell workers that their runs are over.
			p.state = pool.State{}
		default:
			p.publish(p.state.Tick(time.Now()))
		}
		p.mu.Unlock()
	}
}

// workers returns the standing workers.
func (p *poolServer) workers() []status.Worker {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.Workers()
}
