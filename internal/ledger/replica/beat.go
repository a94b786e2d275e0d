package replica

import (
	"encoding/binary"
	"time"
)

// A beat shows the other replicas that its sender is alive. The writer's beats keep the standbys
// from taking over.
//
// The encoding is 'D', 'B', the version and the flags; then, as little-endian 64-bit integers, the
// sender's life, its epoch and the last sequence number it knows to be stored; then the hub's name.
type beat struct {
	flags byte
	life  uint64
	epoch uint64
	last  uint64
	hub   string
}

const (
	beatWriter  = 1
	beatLeaving = 2 // the writer's last beat: a standby should take over

	beatLevelShift = 2 // the flags above these two are Config.MaxLevel; older replicas ignore them
)

func (b *beat) append(buf []byte) []byte {
	buf = append(buf, 'D', 'B', version, b.flags)
	buf = binary.LittleEndian.AppendUint64(buf, b.life)
	buf = binary.LittleEndian.AppendUint64(buf, b.epoch)
	buf = binary.LittleEndian.AppendUint64(buf, b.last)
	return append(buf, b.hub...)
}

func parseBeat(p []byte) (b beat, ok bool) {
	if len(p) < 28 || p[0] != 'D' || p[1] != 'B' || p[2] != version {
		return b, false
	}
	le := binary.LittleEndian
	return beat{p[3], le.Uint64(p[4:]), le.Uint64(p[12:]), le.Uint64(p[20:]), string(p[28:])}, true
}

// peer is the last beat of another replica.
type peer struct {
	beat
	at  time.Time
	lag uint64 // records that this replica was ahead when the beat arrived
}

// Unnamed is the name of a hub that was given none. Several hubs may have it.
const Unnamed = "hub"

// peerTimeout is how long a silent standby is still counted.
const peerTimeout = 3 * time.Second

// handleBeat records another replica's beat. It runs on the connection's goroutine.
func (l *Ledger) handleBeat(data []byte) {
	if l.handleSnapshotRequest(data) {
		return
	}
	b, ok := parseBeat(data)
	if !ok || b.life == l.life {
		return
	}

	now := time.Now()
	l.mu.Lock()
	for life, p := range l.peers {
		restarted := b.hub != "" && b.hub != Unnamed && p.hub == b.hub && life != b.life
		if restarted || now.Sub(p.at) > peerTimeout {
			delete(l.peers, life)
		}
	}
	if len(l.peers) < 64 || b.flags&beatWriter != 0 { // bounds the map; no real cluster has that many standbys
		l.peers[b.life] = peer{b, now, l.stats.Last - min(b.last, l.stats.Last)}
	}
	if b.flags&beatWriter != 0 && b.epoch >= l.writer.epoch {
		l.writer = b
		l.beats++
	}
	l.mu.Unlock()

	l.wake()
}

// WriterPosition returns the last record that the writer has announced, and reports whether a
// writer is alive.
func (l *Ledger) WriterPosition() (last uint64, alive bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stats.Writer {
		return l.stats.Last, true
	}

	p := l.peers[l.writer.life]
	return p.last, p.flags&(beatWriter|beatLeaving) == beatWriter && time.Since(p.at) < peerTimeout
}

// beatLoop sends beats as long as the state goroutine makes progress. A standby sends a fifth as
// many as the writer.
func (l *Ledger) beatLoop() {
	t := time.NewTicker(beatEvery)
	defer t.Stop()

	var seen uint64
	still := 0
	for n := 0; ; n++ {
		select {
		case <-l.ctx.Done():
			return
		case <-t.C:
		}

		if p := l.progress.Load(); p != seen {
			seen, still = p, 0
		} else {
			still++
		}

		writer := l.leading.Load() && l.recoveryTicks.Load() < troubleTicks
		if time.Duration(still)*beatEvery > l.cfg.stall || !writer && n%5 != 0 {
			continue
		}
		l.sendBeat(writer, 0)
	}
}

func (l *Ledger) sendBeat(writer bool, flags byte) {
	l.mu.Lock()
	b := beat{flags | l.cfg.MaxLevel<<beatLevelShift, l.life, l.stats.Epoch, l.stats.Last, l.cfg.Hub}
	l.mu.Unlock()

	if writer {
		b.flags |= beatWriter
	}
	_ = l.cfg.Conn.Publish(l.beatSubject(), b.append(nil)) // a standby that misses it waits for the next, or takes over
}
