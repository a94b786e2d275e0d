package programhub

import (
	"sync"

	"github.com/distgear/distgear/internal/hub/store"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/pages"
)

const (
	storeWorkers     = 16   // requests served at once; each may take a few megabytes
	maxStoreRequests = 1024 // that may wait. Relays repeat those that are dropped
)

// runStore is the store of a run that is not durable (docs/adr/program-store.md).
type runStore struct {
	program string
	file    *store.File

	mu         sync.Mutex // held during a write
	writes     uint64
	lastAnswer []byte
}

// serveStores answers the requests on the subjects below prefix. If answer returns nil, the relay
// asks again. The workers start with the first request, since most hubs never get one.
func (srv *Server) serveStores(prefix string, answer func(pages.Envelope) []byte) error {
	requests := make(chan []byte, maxStoreRequests)
	serve := func(data []byte) {
		if e, ok := pages.ParseEnvelope(data); ok {
			if body := answer(e); body != nil {
				_ = srv.host.Conn().Publish(ledger.ProgramAnswerSubject(prefix, e.Session), pages.Envelope{ID: e.ID, Body: body}.Encode())
			}
		}
	}

	var work func(others int)
	work = func(others int) {
		for {
			select {
			case data := <-requests:
				for ; others > 0; others-- {
					srv.wg.Go(func() { work(0) })
				}
				serve(data)
			case <-srv.ctx.Done():
				return
			}
		}
	}
	srv.wg.Go(func() { work(storeWorkers - 1) })

	_, err := srv.host.Conn().Subscribe(ledger.ProgramStoreSubject(prefix), func(data []byte) {
		select {
		case requests <- data:
		default:
		}
	})
	return err
}

// answerFromLedger answers a read of a durable run, if this hub is the writer.
func (srv *Server) answerFromLedger(e pages.Envelope) (answer []byte) {
	stored, _ := srv.host.Ledger()

	if stored != nil && stored.Writer() {
		_ = stored.Visit(srv.ctx, func(s *fsm.State) { answer = s.ReadProgramStore(e) })
	}
	return answer
}

// answerFromFile answers a request of a run that is not durable.
func (srv *Server) answerFromFile(e pages.Envelope) []byte {
	s := srv.storeOf(e.Program, machine.Session(e.Session))
	if s == nil {
		return nil
	}

	answer := s.answer(e)
	if srv.storeOf(e.Program, machine.Session(e.Session)) == nil {
		return nil // the file may have been closed meanwhile, which is not why the run has ended
	}
	return answer
}

// answer applies each write once: a late copy could undo the next write.
func (s *runStore) answer(e pages.Envelope) []byte {
	if !pages.IsWrite(e.Body) {
		return s.file.Answer(e.Body)
	}
	if !s.mu.TryLock() {
		return nil // copies of a slow write must not occupy all workers
	}
	defer s.mu.Unlock()

	if e.Writes > s.writes {
		s.writes, s.lastAnswer = e.Writes, s.file.Answer(e.Body)
	}
	return s.lastAnswer
}

// storeOf returns the store of a run, or nil unless the session is its home.
func (srv *Server) storeOf(program string, home machine.Session) *runStore {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	if !srv.isRunning(program, home) {
		return nil
	}
	if srv.stores[home] == nil {
		srv.stores[home] = &runStore{program: program, file: store.NewFile(srv.cfg.Dir)}
	}
	return srv.stores[home]
}

// isRunning is called with mu held.
func (srv *Server) isRunning(program string, home machine.Session) bool {
	return srv.ctx.Err() == nil && srv.state.IsProgramHome(program, home)
}

// closeStores removes the stores of runs that have ended, or all if the hub has.
func (srv *Server) closeStores() {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	for home, s := range srv.stores {
		if !srv.isRunning(s.program, home) {
			delete(srv.stores, home)
			srv.wg.Go(s.file.Close) // takes seconds for a large file
		}
	}
}
