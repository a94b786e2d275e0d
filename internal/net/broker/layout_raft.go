package broker

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// The files of a Raft group, beside its log and peersFile.
const (
	voteFile     = "tav.idx" // the term in 8 bytes, and the ID that was voted for, if any
	snapshotsDir = "snapshots"
	snapshotName = "snap.%d.%d" // term and index

	consumerGroupPrefix = "C-"
)

// maxTermsAhead is by how many elections the vote file may be ahead of its mark.
const maxTermsAhead = 1 << 20

// verifyGroup verifies a Raft group, and returns the number of the last record of its stream that
// its snapshot covers.
func (r *storeReader) verifyGroup(folder string) (covered uint64, err error) {
	if err := r.verifyVote(folder); err != nil {
		return 0, err
	}
	if err := r.verifyPeers(folder); err != nil {
		return 0, err
	}
	index, state, err := r.readSnapshot(folder)
	if err != nil {
		return 0, err
	}
	if stream, err := server.DecodeStreamState(state); err == nil {
		covered = stream.LastSeq
	}

	s, err := r.newScan(folder, 0, 0)
	if err != nil {
		return 0, err
	}

	// The log must continue the snapshot. What it still has of earlier entries does not matter.
	s.last = index
	s.visit = func(e entry) error {
		switch {
		case e.seq <= index:
			return nil
		case e.tombstone:
			return damaged(path.Join(folder, snapshotsDir), "lacks the snapshot that has replaced entry %d", index+1)
		case e.erased || e.seq != s.last+1:
			return damaged(folder, "lacks entry %d", s.last+1)
		}
		return nil
	}
	return covered, r.run(s)
}

// readSnapshot returns the index and the data of a group's latest snapshot, or zero values. The file
// has the term, the index, the length of the list of peers in 4 bytes, that list, the data and a checksum.
func (r *storeReader) readSnapshot(folder string) (index uint64, data []byte, err error) {
	files, err := fs.ReadDir(r.root, path.Join(folder, snapshotsDir))
	var term uint64
	var latest string
	for _, f := range files {
		var t, i uint64
		_, _ = fmt.Sscanf(f.Name(), snapshotName, &t, &i) // another name fails the next comparison
		if f.Name() == fmt.Sprintf(snapshotName, t, i) && (t > term || t == term && i > index) {
			term, index, latest = t, i, path.Join(folder, snapshotsDir, f.Name())
		}
	}
	if latest == "" {
		return 0, nil, ignoreAbsent(err)
	}

	b, err := fs.ReadFile(r.root, latest)
	if err != nil {
		return 0, nil, ignoreAbsent(err) // a running server has replaced it
	}
	const head = 20
	b, ok := checksummed(path.Base(folder), b)
	if !ok || len(b) < head || binary.LittleEndian.Uint64(b[8:]) != index {
		return 0, nil, damaged(latest, "has a wrong checksum")
	}
	return index, b[min(head+int(binary.LittleEndian.Uint32(b[16:])), len(b)):], nil
}

// parseVote parses a voteFile. The vote is zero if there is none.
func parseVote(b []byte) (term uint64, vote [voterIDLen]byte, ok bool) {
	if len(b) != 8 && len(b) != 8+voterIDLen {
		return 0, vote, false
	}
	copy(vote[:], b[8:])
	return binary.LittleEndian.Uint64(b), vote, true
}

// verifyVote compares the vote file, which has no checksum, with its mark.
func (r *storeReader) verifyVote(folder string) error {
	name, m := path.Join(folder, voteFile), r.marks[folder]
	b, err := fs.ReadFile(r.root, name)
	if ignoreAbsent(err) != nil || m.Term == 0 {
		return ignoreAbsent(err)
	}

	term, vote, ok := parseVote(b)
	forgotten := term == m.Term && m.Vote != [voterIDLen]byte{} && vote != m.Vote
	if !ok || term < m.Term || term-m.Term > maxTermsAhead || forgotten {
		return damaged(name, "lacks the last vote")
	}
	return nil
}

// sumPeers returns a checksum of a peersFile that does not depend on the order of the IDs, or 0 if the
// file does not name three. The file has the size of the group, the number of IDs, the IDs, and two more bytes.
func sumPeers(b []byte) (sum uint32, ok bool) {
	const head, tail = 8, 2
	if len(b) < head+tail || uint64(len(b)-head-tail) != voterIDLen*uint64(binary.LittleEndian.Uint32(b[4:])) {
		return 0, false
	}
	ids := b[head : len(b)-tail]
	if len(ids) != 3*voterIDLen {
		return 0, true
	}

	sum = crc32.Update(crc32.ChecksumIEEE(b[:head]), crc32.IEEETable, b[len(b)-tail:])
	for id := range slices.Chunk(ids, voterIDLen) {
		sum += crc32.ChecksumIEEE(id)
	}
	return sum, true
}

// verifyPeers compares the list of peers, which has no checksum, with its mark. A list of fewer than
// three is written for a moment whenever NATS replays the beginning of a Raft log.
func (r *storeReader) verifyPeers(folder string) error {
	name, m := path.Join(folder, peersFile), r.marks[folder]
	b, err := fs.ReadFile(r.root, name)
	if ignoreAbsent(err) != nil || m.Peers == 0 {
		return ignoreAbsent(err)
	}

	if sum, ok := sumPeers(b); !ok || sum != 0 && sum != m.Peers {
		return damaged(name, "does not name the three hubs")
	}
	return nil
}
