// Package store keeps what the home of a woven program evicts; protocol/store.go has the language.
//
//	file := store.NewFile("")
//	server := store.NewServer(homeConn, store.Config{Backend: file.Answer, Send: send})
//	n, err := server.Read(buffer) // home's stream without Store and Report
//
// A Server runs in the launcher of home. It cuts requests and values of any size into small
// requests for a Backend, which is a File in the same process or at a hub. So a hub never holds a
// large value, and the launcher holds one at a time.
package store

import (
	"bufio"
	"encoding/binary"
	"io"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Backend answers a request in the language of protocol/store.go, and may be called concurrently.
// Requests and answers have less than 1 MiB, so the answer to StoreGet may stop after any key.
type Backend func(request []byte) (answer []byte)

// Config says where a Server sends what.
type Config struct {
	Backend Backend

	// Local says that Backend does not wait for a network, and that Send rarely blocks.
	Local bool

	// Send takes over whole frames for home. Calls may overlap. It must not return from a frame
	// of more than Large bytes before that is written.
	Send func(frames []byte)

	// Report takes over the body of each Report; nil drops them.
	Report func(usage []byte)
}

// Large is the size in bytes above which only one request or answer is in memory at a time.
const Large = 4 << 20

const (
	readSize    = 256 << 10 // bytes
	mostAnswers = 64 << 10  // bytes of answers that are sent together

	// Requests served at once: lookups of a few keys, and all others.
	maxLookups, maxBulk = 64, 4
	lookupSize          = 512 // bytes

	// slowLookup is the average time above which lookups seem to wait for the disk.
	slowLookup = 40 * time.Microsecond

	// ballastSize is the number of bytes by which a server in use seems larger to Go's collector.
	// It keeps little and moves much, so the collector would run after every few answers, and
	// return memory to the kernel that the next ones need.
	ballastSize = 16 << 20
)

// A Server reads the stream of home, serves the store's frames, and passes on all others.
//
// Each request has a goroutine, so that waits for the disk overlap and do not delay commits. But
// waking a goroutine costs more than a lookup in the kernel's cache. While lookups are fast, Read
// therefore serves them itself, and sends the answers together.
type Server struct {
	config  Config
	records records

	// Only Read uses these.
	home    *bufio.Reader
	passing int64  // bytes that remain of a frame for the caller
	answers []byte // to send before Read waits or returns
	ballast []byte // never touched

	goroutines    sync.WaitGroup
	lookups, bulk chan struct{} // semaphores
	lookupTime    atomic.Int64  // moving average, ns
	large         sync.Mutex
}

// NewServer returns the server for the stream that comes from home.
func NewServer(home io.Reader, config Config) *Server {
	return &Server{
		config: config, records: records{backend: config.Backend}, home: bufio.NewReaderSize(home, readSize),
		lookups: make(chan struct{}, maxLookups), bulk: make(chan struct{}, maxBulk),
	}
}

// Wait waits for the requests under way. It follows the last Read.
func (s *Server) Wait() { s.goroutines.Wait() }

// Read returns the next bytes of the frames that are neither Store nor Report.
func (s *Server) Read(p []byte) (n int, err error) {
	defer s.sendAnswers()

	for n < len(p) && err == nil && (n == 0 || s.home.Buffered() > protocol.HeaderSize) {
		if s.passing > 0 {
			s.expect(1)
			var more int
			more, err = s.home.Read(p[n:][:min(int64(len(p)-n), s.passing)])
			n, s.passing = n+more, s.passing-int64(more)
			continue
		}

		s.expect(protocol.HeaderSize + 1)
		var header []byte
		if header, err = s.home.Peek(protocol.HeaderSize + 1); err != nil {
			break
		}
		switch size, kind := protocol.FrameSize(header), protocol.Kind(header[protocol.HeaderSize]); {
		case kind != protocol.Store && kind != protocol.Report || size == protocol.HeaderSize || size > protocol.MaxFrame:
			s.passing = size
		case n > 0:
			return n, nil
		default:
			err = s.receive(int(size))
		}
	}
	return n, err
}

// expect sends the collected answers if reading size bytes may block.
func (s *Server) expect(size int) {
	if s.home.Buffered() < size {
		s.sendAnswers()
	}
}

func (s *Server) sendAnswers() {
	if answers := s.answers; len(answers) > 0 {
		s.answers = nil
		s.config.Send(answers)
	}
}

// receive reads one frame, and serves it or starts a goroutine that does.
func (s *Server) receive(size int) error {
	s.expect(size)
	c := &call{server: s}
	c.reserve(size)
	frame := make([]byte, size)
	if _, err := io.ReadFull(s.home, frame); err != nil {
		c.release()
		return err
	}

	var message protocol.Message
	if message.Parse(frame) {
		c.count, c.request = message.Count, message.Body
	}
	if message.Kind == protocol.Store && s.ballast == nil {
		s.ballast = make([]byte, ballastSize)
	}
	lookup := size <= lookupSize && len(c.request) > 0 && c.request[0] == protocol.StoreGet

	switch {
	case message.Kind == protocol.Report:
		if s.config.Report != nil {
			s.config.Report(c.request)
		}
		c.release()
	case c.large: // takes no slot: the holders of all may be waiting for this call
		s.goroutines.Go(func() { c.serve(); c.send() })
	case !lookup:
		s.start(s.bulk, func() { c.serve(); c.send() })
	case !s.config.Local || s.lookupTime.Load() > int64(slowLookup):
		s.start(s.lookups, func() { c.serveTimed(); c.send() })
	default:
		c.serveTimed()
		if s.home.Buffered() == 0 && s.answers == nil || c.large || len(s.answers)+len(c.answer) > mostAnswers {
			c.send()
		} else {
			s.answers = append(s.answers, c.answer...)
		}
	}
	return nil
}

func (s *Server) start(slots chan struct{}, work func()) {
	slots <- struct{}{}
	s.goroutines.Go(func() {
		work()
		<-slots
	})
}

// A call is one request of home.
type call struct {
	server  *Server
	count   uint64
	request []byte
	answer  protocol.Writer
	large   bool // it holds server.large
	moved   int  // bytes to or from the backend since collect has run the collector
}

// reserve waits until the call may allocate size bytes.
func (c *call) reserve(size int) {
	if size > Large && !c.large {
		c.server.large.Lock()
		c.large = true
	}
}

// release frees a large buffer at once. The collector would first let the heap grow by as much again.
func (c *call) release() {
	size := len(c.request) + len(c.answer)
	c.request, c.answer = nil, nil
	if c.large {
		if size > 4*Large {
			debug.FreeOSMemory()
		}
		c.server.large.Unlock()
	}
}

// collect counts bytes that have left garbage behind, and keeps that from growing as large as a
// large buffer.
func (c *call) collect(size int) {
	if c.moved += size; c.moved > Large {
		c.moved = 0
		runtime.GC()
	}
}

// grow makes room for size more bytes of the answer.
func (c *call) grow(size int) {
	if size += len(c.answer); size > cap(c.answer) {
		c.reserve(size)
		c.answer = append(make([]byte, 0, size+len(c.answer)/2+size/64), c.answer...)
	}
}

func (c *call) send() {
	c.server.config.Send(c.answer)
	c.release()
}

func (c *call) serveTimed() {
	began := time.Now()
	c.serve()

	average := &c.server.lookupTime
	average.Store((7*average.Load() + int64(min(time.Since(began), 5*slowLookup))) / 8)
}

// serve sets answer to a whole frame. It writes the body first, behind room for the other fields,
// because Message.Append would copy it.
func (c *call) serve() {
	const room = 48

	c.answer = make([]byte, room+1)
	c.answer[room] = protocol.StoreDone
	refusal := c.server.records.serve(c)
	if len(c.answer) > protocol.MaxFrame {
		refusal = pages.Failure("the store's response is larger than 2 GiB")
	}
	if refusal != nil {
		c.answer = append(c.answer[:room], refusal...)
	}

	head := protocol.Writer((&protocol.Message{Kind: protocol.Store, Count: c.count}).Append(c.answer[:0:room]))
	head = head[:len(head)-1] // the length of the body
	head.Uint(uint64(len(c.answer) - room))
	c.answer = c.answer[room-len(head):]
	copy(c.answer, head)
	binary.LittleEndian.PutUint32(c.answer, uint32(len(c.answer)-protocol.HeaderSize))
}
