package runs

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/record"
)

// A cursor lets any node continue a list. It has a place in the ledger and one in the nodes' lists, so no node
// keeps state for it, and it does not expire.

// ledgerPlace is a place in the one order in which all queries of the ledger list runs: those in memory by
// their numbers, then those of the archive. The zero value precedes all runs.
type ledgerPlace struct {
	part   uint64 // inMemory, inArchive or pastLedger
	number uint64 // of a run or a block, which descend; 0: the beginning of the part
	index  uint64 // in the block; these descend too
}

const (
	inMemory = iota
	inArchive
	pastLedger
)

// parseLedgerPlace returns the place of a proto.Query.After.
func parseLedgerPlace(after string) (p ledgerPlace) {
	after, archived := strings.CutPrefix(after, proto.ArchiveCursor)
	if archived {
		p.part = inArchive
	}

	number, index, _ := strings.Cut(after, ".")
	p.number, _ = strconv.ParseUint(number, 10, 64)
	p.index, _ = strconv.ParseUint(index, 10, 64)
	return p
}

func placeOfTask(t *proto.TaskState) ledgerPlace {
	if t.Archived != "" {
		return parseLedgerPlace(proto.ArchiveCursor + t.Archived)
	}
	return ledgerPlace{number: t.Number}
}

// after returns the proto.Query.After for the runs that follow p.
func (p ledgerPlace) after() string {
	switch {
	case p.part == inArchive:
		return fmt.Sprintf("%s%d.%d", proto.ArchiveCursor, p.number, p.index)
	case p.number == 0:
		return ""
	}
	return strconv.FormatUint(p.number, 10)
}

// previous returns the place that the run at p follows directly.
func (p ledgerPlace) previous() ledgerPlace {
	if p.part == inArchive {
		p.index++
	} else {
		p.number++
	}
	return p
}

func (p ledgerPlace) compare(other ledgerPlace) int {
	// The subtraction makes 0 the highest number.
	return cmp.Or(cmp.Compare(p.part, other.part), cmp.Compare(other.number-1, p.number-1), cmp.Compare(other.index, p.index))
}

// listPlace says how far a list has come. The zero value is its beginning.
type listPlace struct {
	ledger ledgerPlace
	nodes  listCursor
	hasGap bool // a source has not answered
}

// cursorPrefix begins each cursor. Its digit is the version of the encoding.
const cursorPrefix = "r1."

// The causes for which a cursor is refused.
var (
	errNoCursor      = errors.New(`is not a cursor of a list of runs: pass the "next" of the previous page`)
	errDamagedCursor = errors.New(`was cut off or changed: pass the "next" of the previous page as it is`)
	errOtherFilter   = errors.New("belongs to a list with other labels, events or states: repeat those of the first page")
	errGap           = errors.New("follows a page that may lack runs, because the hub or a node did not respond: ask for that page again")
)

// cursor encodes the place for the list of a filter with a checksum.
func (p listPlace) cursor(filterSum uint32) string {
	var gaps uint64
	if p.hasGap {
		gaps = 1
	}

	var b []byte
	for _, n := range [...]uint64{uint64(filterSum), gaps, p.ledger.part, p.ledger.number, p.ledger.index, uint64(p.nodes.Started)} {
		b = binary.AppendUvarint(b, n)
	}
	b = append(b, p.nodes.ID...)
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	return cursorPrefix + base64.RawURLEncoding.EncodeToString(b)
}

// parseCursor is the inverse of listPlace.cursor. The empty cursor is the beginning.
func parseCursor(cursor string, filterSum uint32) (listPlace, error) {
	if cursor == "" {
		return listPlace{}, nil
	}
	encoded, ok := strings.CutPrefix(cursor, cursorPrefix)
	if !ok {
		return listPlace{}, errNoCursor
	}

	b, err := base64.RawURLEncoding.DecodeString(encoded)
	end := len(b) - crc32.Size
	if err != nil || end < 0 || binary.BigEndian.Uint32(b[end:]) != crc32.ChecksumIEEE(b[:end]) {
		return listPlace{}, errDamagedCursor
	}

	b = b[:end]
	var fields [6]uint64
	for i := range fields {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return listPlace{}, errDamagedCursor
		}
		fields[i], b = n, b[size:]
	}

	sum, gaps := fields[0], fields[1]
	p := listPlace{ledger: ledgerPlace{fields[2], fields[3], fields[4]}, nodes: listCursor{int64(fields[5]), record.RunID(b)}}
	switch {
	case p.ledger.part > pastLedger:
		return listPlace{}, errDamagedCursor
	case sum != uint64(filterSum):
		return listPlace{}, errOtherFilter
	case gaps != 0:
		return listPlace{}, errGap
	}
	return p, nil
}

// checksum identifies a filter in its cursors, which have passed the runs that it does not match. It leaves out the
// times, because a client may give them as ages.
func (f *filter) checksum() uint32 {
	events, states := slices.Compact(slices.Sorted(slices.Values(f.Events))), slices.Compact(slices.Sorted(slices.Values(f.States)))
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %q %q", runlog.JoinLabels(f.Labels), events, states))
}
