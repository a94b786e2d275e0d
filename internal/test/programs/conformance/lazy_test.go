//go:build linux && (amd64 || arm64)

package conformance

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// repeatLazy calls body with runs of a case of the probe lazy.
func repeatLazy(t *testing.T, body func(*run), args ...string) {
	repeat(t, filepath.Join(build(t, woven, probes, "lazy"), "lazy"), 1, func(r *run) {
		r.spreadAll()
		r.Processes, r.Modes, r.Args = 3, nil, args
		body(r)
	})
}

func succeed(r *run) {
	r.execute()
	r.wantExit(0)
}

// askingConn counts the bytes of the requests that the hub reads.
type askingConn struct {
	net.Conn
	read *atomic.Int64
}

func (c askingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Add(int64(n))
	return n, err
}

// Of an array of 128 chunks, members get those that they touch, and a few more where they read on.
func TestLazy_MembersGetWhatTheyTouch(t *testing.T) {
	for name, most := range map[string]struct{ chunks, requests int64 }{
		"parts":     {2 * (16 + protocol.MostChunks), 2 * 8},
		"scattered": {16, 16},
		"streams":   {128, 3 * 12},
		"assembly":  {1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			repeatLazy(t, func(r *run) {
				var sent, asked atomic.Int64
				r.wrap = func(conn net.Conn) net.Conn { return countingConn{conn, &sent} }
				r.wrapChunks = func(conn net.Conn) net.Conn { return askingConn{r.wrap(conn), &asked} }
				succeed(r)

				// All other messages together are less than a chunk.
				chunks, requests := sent.Load()/protocol.ChunkSize, asked.Load()/protocol.FetchSize
				t.Logf("%d bytes from the hub, %d requests", sent.Load(), requests)
				if chunks > most.chunks || requests == 0 || requests > most.requests {
					r.fatalf("the hub has sent as much as %d chunks, for %d requests; want at most %+v", chunks, requests, most)
				}
			}, name)
		})
	}
}

// Absent chunks and zeroes take no memory, allow no garbage, and do not count against a memory limit.
func TestLazy_VacantChunksCostNoMemory(t *testing.T) {
	repeatLazy(t, func(r *run) {
		r.Env = []string{"GOMAXPROCS=2", "GOGC=100"}
		succeed(r)
	}, "vacant", strconv.Itoa(testkit.Sized(512, 4200)))
}

func TestLazy_ManyArrays(t *testing.T) {
	repeatLazy(t, succeed, "many", strconv.Itoa(testkit.Sized(200, 2000)))
}

func TestLazy_WithoutProcMem(t *testing.T) { repeatLazy(t, succeed, "remapped") }

func TestLazy_OtherFaultsStillPanic(t *testing.T) { repeatLazy(t, succeed, "protected") }

func TestLazy_ChildrenInheritNothing(t *testing.T) { repeatLazy(t, succeed, "child") }

func TestLazy_DeadlockIsFound(t *testing.T) {
	repeatLazy(t, func(r *run) {
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr("all goroutines are asleep")
	}, "deadlock")
}

func TestLazy_FilesThroughHome(t *testing.T) {
	r := newApartRun(t, filepath.Join(build(t, woven, corpus, "lazysyscalls"), "lazysyscalls"))
	r.execute()
	r.wantExit(0)
	r.wantStdout(loadProgram(t, "lazysyscalls").stdout)
}

// refusingConn answers the first request itself, with NoChunk.
type refusingConn struct {
	net.Conn
	refused func()
}

func (c refusingConn) Read(b []byte) (int, error) {
	if _, err := c.Conn.Read(b); err != nil {
		return 0, err
	}
	_, _ = c.Write(binary.LittleEndian.AppendUint32(nil, protocol.NoChunk))
	c.refused()
	return 0, io.EOF
}

// A goroutine that gets no chunk gives up its processor, so that the program ends as it should.
func TestLazy_RefusalOvertakesTheEnd(t *testing.T) {
	repeatLazy(t, func(r *run) {
		stdin, input, err := os.Pipe()
		must(t, err)
		defer stdin.Close()
		defer input.Close()

		r.Env, r.Stdin = []string{"GOMAXPROCS=1"}, stdin
		r.wrapChunks = func(conn net.Conn) net.Conn { return refusingConn{conn, func() { input.Close() }} }
		r.execute()
		r.wantExit(7)
		r.wantStdout("last words\n")
	}, "exit")
}

// A process that gets no chunk never goes on with zeroes.
func TestLazy_RefusalEndsTheProgram(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel() // the member first waits for an end
	repeatLazy(t, func(r *run) {
		r.wrapChunks = func(conn net.Conn) net.Conn { return refusingConn{conn, func() {}} }
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr("cannot fetch a part of a large array")
	}, "parts")
}
