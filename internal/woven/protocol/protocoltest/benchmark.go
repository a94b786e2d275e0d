package protocoltest

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Load is the records that a benchmark evicts to the store.
type Load struct {
	Records, Size int
	Scattered     bool // the keys of each eviction are spread over those of all others
}

func (l Load) key(i int) string {
	n := uint64(i)
	if l.Scattered {
		n *= 0x9e3779b97f4a7c15
	}
	return string(binary.BigEndian.AppendUint64([]byte("map:"), n))
}

// Write evicts the records as home does, and returns their number.
func (l Load) Write(p *Peer) int {
	const eviction, batch = 100 << 20, 1 << 20

	value, request := strings.Repeat("v", l.Size), []byte{protocol.StoreWrite}
	for next := 0; next < l.Records; {
		var keys []string
		for ; next < l.Records && len(keys) < eviction/max(l.Size, 400); next++ {
			keys = append(keys, l.key(next))
		}
		slices.Sort(keys)

		for some := range slices.Chunk(keys, batch/l.Size) {
			request = request[:1]
			for _, key := range some {
				request = Request(append(request, protocol.StorePut), key, value)
			}
			p.Ask(request, protocol.StoreDone)
		}
	}
	return l.Records
}

// Get looks up random records for a second, so many at a time, and returns their number.
func (l Load) Get(p *Peer, atOnce int) (n int) {
	for began := time.Now(); time.Since(began) < time.Second; n += atOnce {
		var frames []byte
		for range atOnce {
			frames = (&protocol.Message{Kind: protocol.Store, Body: Request([]byte{protocol.StoreGet}, l.key(rand.IntN(l.Records)))}).Append(frames)
		}
		_, _ = p.Conn.Write(frames) // Expect reports a broken link

		for range atOnce {
			if answer := p.Expect(protocol.Store).Body; len(answer) < l.Size {
				p.t.Fatalf("the answer is %q", answer)
			}
		}
	}
	return n
}

// Scan reads records in order for at most two seconds, and returns their number.
func (l Load) Scan(p *Peer) (n int) {
	var key []byte
	for began := time.Now(); n < l.Records && time.Since(began) < 2*time.Second; {
		request := Request([]byte{protocol.StoreScan}, string(key))
		request.Bool(true)
		request.Text("\xff")
		request.Uint(1 << 20)
		request.Uint(1 << 20)
		for r := p.Ask(request, protocol.StoreDone); len(r.Rest) > 0; n++ {
			key, _ = r.Bytes(), r.Bytes()
		}
	}
	return n
}

// Measure reports the records per second of each kind of request, and on Linux the greatest
// resident size of this process. Unless chill is nil, reads are repeated after it has emptied the
// kernel's cache.
func (l Load) Measure(b *testing.B, p *Peer, chill func()) {
	_ = p.Conn.SetDeadline(time.Time{})
	rate := func(unit string, work func() int) {
		began := time.Now()
		n := work()
		b.ReportMetric(float64(n)/time.Since(began).Seconds(), unit)
	}
	read := func(prefix string, prepare func()) {
		prepare()
		rate(prefix+"gets/s", func() int { return l.Get(p, 1) })
		prepare()
		rate(prefix+"gets32/s", func() int { return l.Get(p, 32) })
		prepare()
		rate(prefix+"scanned/s", func() int { return l.Scan(p) })
	}

	for b.Loop() {
		rate("written/s", func() int { return l.Write(p) })
		read("", func() {})
		if chill != nil {
			read("cold-", chill)
		}
		rate("dropped/s", func() int {
			p.Ask(Request([]byte{protocol.StoreWrite, protocol.StoreDrop}, "map:"), protocol.StoreDone)
			return l.Records
		})
	}

	status, _ := os.ReadFile("/proc/self/status")
	if _, rest, ok := strings.Cut(string(status), "VmHWM:"); ok {
		kilobytes, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
		b.ReportMetric(kilobytes/1024, "peak-MiB")
	}
}
