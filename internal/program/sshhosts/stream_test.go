package sshhosts

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"

	"github.com/distgear/distgear/internal/program/sshconn"
)

func TestStream_ChunksPassALinkThatIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		chunks := make(chan string)
		open := func(conn net.Conn) *stream {
			t.Cleanup(func() { conn.Close() })
			s := newStream(sshconn.NewWire(conn, conn))
			go func() {
				defer s.end()
				for k, data, err := s.wire.Receive(); err == nil; k, data, err = s.wire.Receive() {
					if k == kindChunks {
						chunks <- string(data)
					} else {
						s.handleFrame(k, data)
					}
				}
			}()
			return s
		}
		ours, theirs := net.Pipe()
		home, guest := open(ours), open(theirs)

		sent := make([]byte, 2*windowFrames*sshconn.PieceSize)
		_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
		process, link := io.Pipe()
		go home.sendFrom(bytes.NewReader(sent))
		go guest.deliverTo(link)
		synctest.Wait()

		go sendChunks(home.wire, bytes.NewBufferString("chunk"))
		if chunk, end := <-chunks, <-chunks; chunk != "chunk" || end != "" {
			t.Errorf("got %q and %q, want the chunk and the end", chunk, end)
		}

		got := make([]byte, len(sent))
		if _, err := io.ReadFull(process, got); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the link has delivered other bytes than were sent; error %v", err)
		}
	})
}
