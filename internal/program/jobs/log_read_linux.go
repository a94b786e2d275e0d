package jobs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sort"

	"github.com/distgear/distgear/internal/program/sshconn"
)

// A logReader reads the output of a job in its order, while that may still grow. Its time and memory do not depend on
// what lies before its position.
type logReader struct {
	files    logFiles
	at       position
	nextMark int64 // the index of the first mark that at has not reached
	buffer   []byte
}

func newLogReader(f folder) (*logReader, error) {
	files, err := openLog(f, os.O_RDONLY)
	return &logReader{files: files, buffer: make([]byte, sshconn.PieceSize)}, err
}

// end returns how far the output goes now, and how many marks it has.
func (r *logReader) end() (end position, marks int64, err error) {
	// The order is measured last, so that it has all marks that lie before the end.
	var sizes [streams + 1]int64
	for i, file := range r.files {
		if sizes[i], err = file.Seek(0, io.SeekEnd); err != nil {
			return end, 0, err
		}
	}
	return position(sizes[:streams]), sizes[streams] / markSize, nil
}

func (r *logReader) mark(index int64) (mark position, err error) {
	err = binary.Read(io.NewSectionReader(r.files[streams], index*markSize, markSize), binary.LittleEndian, &mark)
	return mark, err
}

func (p position) exceeds(other position) bool { return p[0] > other[0] || p[1] > other[1] }

// seek moves to a position.
func (r *logReader) seek(to position) error {
	_, marks, err := r.end()
	r.at = to
	r.nextMark = int64(sort.Search(int(marks), func(i int) bool {
		mark, err := r.mark(int64(i))
		return err != nil || mark.exceeds(to) // read reports the error
	}))
	return err
}

// findTail returns the position at which the last lines of each stream begin.
func (r *logReader) findTail(lines int) (position, error) {
	at, _, err := r.end()
	for s := stream(0); s < streams && err == nil && lines > 0; s++ {
		at[s], err = r.findLines(r.files[s], at[s], int64(lines))
	}
	return at, err
}

func (r *logReader) findLines(file *os.File, size, lines int64) (int64, error) {
	// Output may have no line ends at all, so the search has a limit.
	const bytesPerLine, spareBytes = 1 << 10, 1 << 20
	limit := max(size-min(lines, size)*bytesPerLine-spareBytes, 0)

	for end := size - 1; end > limit; { // the last byte begins no line
		from := max(end-int64(len(r.buffer)), limit)
		block := r.buffer[:end-from]
		if _, err := file.ReadAt(block, from); err != nil {
			return 0, err
		}
		for i, b := range slices.Backward(block) {
			if b != '\n' {
				continue
			}
			if lines--; lines == 0 {
				return from + int64(i) + 1, nil
			}
		}
		end = from
	}
	return limit, nil
}

// read passes on at least the output that exists at the call.
func (r *logReader) read(send func(stream, []byte) error) error {
	end, marks, err := r.end()
	if err != nil {
		return err
	}
	if r.at.exceeds(end) {
		return errShortened
	}

	for ; r.nextMark < marks; r.nextMark++ {
		mark, err := r.mark(r.nextMark)
		if err == nil {
			err = r.readTo(mark, send)
		}
		if err != nil {
			return err
		}
	}
	return r.readTo(end, send)
}

var errShortened = errors.New("a file of the job's output has been shortened, so the output is incomplete")

func (r *logReader) readTo(end position, send func(stream, []byte) error) error {
	for s := range streams {
		for r.at[s] < end[s] {
			piece := r.buffer[:min(end[s]-r.at[s], int64(len(r.buffer)))]
			if _, err := r.files[s].ReadAt(piece, r.at[s]); errors.Is(err, io.EOF) {
				return fmt.Errorf("%w: %s", errShortened, r.files[s].Name())
			} else if err != nil {
				return err
			}

			if err := send(s, piece); err != nil {
				return err
			}
			r.at[s] += int64(len(piece))
		}
	}
	return nil
}
