package cli

// This file has `distgear state export` and `distgear state import`. Both only pass bytes on.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// transferPath has the name in the query if a proxy could change it. A body that streams cannot be sent a second time.
func transferPath(name, action string) string {
	path := "/v1/states/" + stateSegment(name) + "/" + action
	if other, ok := moveSlashesToQuery(path); ok {
		return other + "&"
	}
	return path + "?"
}

func (a *app) stateExportCmd() *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "export NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return a.exportState(c.Context(), args[0], reason) },
	}

	c.Flags().StringVar(&reason, "reason", "", "`reason` to record in the audit log")
	return c
}

func (a *app) exportState(ctx context.Context, name, reason string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	body, _ := json.Marshal(map[string]string{"reason": reason}) // a string
	res, err := cl.do(ctx, http.MethodPost, transferPath(name, "export"), body, "")
	if err != nil {
		return err
	}
	defer res.Body.Close()

	// A pipe may end on the same terminal, where a line that is redrawn would tear those of jq.
	_, isFile := sizeOfFile(a.Out)
	progress := a.showProgress("exported", 0, isFile)
	file := &exportedFile{to: a.Out}
	_, err = io.CopyBuffer(file, progress.counting(res.Body), make([]byte, status.TransferChunk))
	progress.end()

	last := file.lastLine()
	switch {
	case file.err != nil:
		return command.Errorf(command.Failed, "the export cannot be written, and is incomplete: %w", file.err)
	case last.Error != "":
		return command.Errorf(command.Failed, "the export has failed, and is incomplete: %s", show.OneLine(last.Error))
	case err != nil || !last.End:
		return fmt.Errorf("the export is incomplete: %w", cl.truncatedError(ctx, cmp.Or(err, io.ErrUnexpectedEOF)))
	}

	if err := syncIfFile(a.Out); err != nil {
		return command.Errorf(command.Failed, "the export cannot be written, and is incomplete: %w", err)
	}
	a.PrintNote("%s is exported: %d lines, %s", show.OneLine(name), last.Lines, bytesize.Format(progress.done.Load()))
	return nil
}

// syncIfFile waits for the disk, since the next command may drop the state.
func syncIfFile(w io.Writer) error {
	if _, isFile := sizeOfFile(w); isFile {
		return w.(*os.File).Sync()
	}
	return nil
}

// sizeOfFile returns 0 and false for a stream that is no regular file.
func sizeOfFile(stream any) (size int64, isFile bool) {
	if f, ok := stream.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size(), true
		}
	}
	return 0, false
}

// An exportedFile passes an export on, and keeps its end.
type exportedFile struct {
	to   io.Writer
	err  error
	tail []byte
}

// longestLastLine is in bytes.
const longestLastLine = 8 << 10

func (f *exportedFile) Write(b []byte) (n int, err error) {
	f.tail = append(f.tail, b[max(len(b)-longestLastLine, 0):]...)
	f.tail = f.tail[max(len(f.tail)-longestLastLine, 0):]

	n, f.err = f.to.Write(b)
	return n, f.err
}

// lastLine returns what the last line says. That is nothing if the file breaks off.
func (f *exportedFile) lastLine() (last struct {
	End   bool   `json:"end"`
	Lines uint64 `json:"lines"`
	Error string `json:"error"`
},
) {
	if lines, isWhole := bytes.CutSuffix(f.tail, []byte{'\n'}); isWhole {
		_ = json.Unmarshal(lines[bytes.LastIndexByte(lines, '\n')+1:], &last)
	}
	return last
}

func (a *app) stateImportCmd() *cobra.Command {
	var reason string
	var isEdited bool
	c := &cobra.Command{
		Use: "import NAME",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 2 {
				return command.Errorf(command.Usage, "give the file as the standard input: distgear state import %s < %s", show.ShellQuote(args[0]), show.ShellQuote(args[1]))
			}
			return cobra.ExactArgs(1)(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			if command.IsTerminal(a.In) {
				return command.Errorf(command.Usage, "give the file as the standard input: distgear state import %s < FILE", show.ShellQuote(args[0]))
			}

			raw, err := a.importState(c.Context(), args[0], reason, isEdited)
			if err != nil {
				return err
			}
			return a.printImportedState(raw)
		},
	}

	c.Flags().StringVar(&reason, "reason", "", "`reason` to record in the audit log")
	c.Flags().BoolVar(&isEdited, "edited", false, "accept a file with more or fewer lines than the export wrote")
	return c
}

func (a *app) importState(ctx context.Context, name, reason string, isEdited bool) (json.RawMessage, error) {
	cl, err := a.newClient()
	if err != nil {
		return nil, err
	}

	size, _ := sizeOfFile(a.In)
	progress := a.showProgress("imported", size, true)
	defer progress.end()

	// A request does not end while it reads its body, and the standard input may block for good.
	body, sending := io.Pipe()
	defer func() { _ = body.Close() }()
	defer context.AfterFunc(ctx, func() { _ = body.Close() })()
	go func() {
		_, err := io.CopyBuffer(sending, progress.counting(a.In), make([]byte, status.TransferChunk))
		sending.CloseWithError(err)
	}()

	query := url.Values{"reason": {reason}, "edited": {strconv.FormatBool(isEdited)}}
	res, err := cl.send(ctx, http.MethodPost, transferPath(name, "import")+query.Encode(), nil, body, "")
	if failure, ok := errors.AsType[*command.Error](err); ok && failure.Code == command.Unknown {
		err = fmt.Errorf("%w\nan import is atomic, and `distgear state list` shows whether it succeeded", err)
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()

	raw, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, cl.truncatedError(ctx, err)
	}
	return bytes.TrimSpace(raw), nil
}

func (a *app) printImportedState(raw json.RawMessage) error {
	var s status.ImportedState
	if err := a.decode(raw, &s); err != nil {
		return err
	}

	if s.Lines != s.ExportedLines {
		a.PrintNote("the file was edited: it has %d lines, and the export wrote %d", s.Lines, s.ExportedLines)
	}
	if s.Unchecked {
		a.PrintNote("the file has the form of release 0.4.0, so a $ref from another export, or an element removed from an array of more than 64, is not detected. " +
			"If you made such a change, drop this state, import the original file, export it again, and change that export")
	}
	if !s.Durable {
		a.PrintNote("the state is not durable: it ends with this hub, which has no directory")
	}
	if a.JSON {
		return a.PrintResult(string(raw))
	}
	a.PrintNote("%s is imported: %d objects, which are %s at %s", show.OneLine(s.Name), s.Objects, show.OneLine(s.From), s.At.Format(time.RFC3339))
	return nil
}

// How often the progress of a transfer is shown: in one line on a terminal, and otherwise in a new one.
const (
	redrawProgressEvery = 200 * time.Millisecond
	printProgressEvery  = 10 * time.Second
)

// A transferProgress shows on the standard error how many bytes have passed.
type transferProgress struct {
	done    atomic.Int64
	quit    chan struct{}
	showing sync.WaitGroup
}

// showProgress goes on until end is called. total may be 0.
func (a *app) showProgress(verb string, total int64, mayRedraw bool) *transferProgress {
	p := &transferProgress{quit: make(chan struct{})}
	redraws, every := mayRedraw && command.IsTerminal(a.Errs) && !command.IsDumbTerminal(), printProgressEvery
	if redraws {
		every = redrawProgressEvery
	}

	p.showing.Go(func() {
		for ticks := time.Tick(every); ; {
			select {
			case <-ticks:
			case <-p.quit:
				if redraws {
					_, _ = io.WriteString(a.Errs, "\r\x1b[K")
				}
				return
			}

			if text := describeProgress(verb, p.done.Load(), total); redraws {
				_, _ = fmt.Fprintf(a.Errs, "\r%s\x1b[K", text)
			} else {
				a.PrintNote("%s", text)
			}
		}
	})
	return p
}

func describeProgress(verb string, done, total int64) string {
	switch {
	case done == 0:
		return "waiting for the first line"
	case done <= total:
		return fmt.Sprintf("%s %s of %s (%d %%)", verb, bytesize.Format(done), bytesize.Format(total), 100*done/total)
	}
	return verb + " " + bytesize.Format(done)
}

func (p *transferProgress) end() {
	close(p.quit)
	p.showing.Wait()
}

func (p *transferProgress) counting(r io.Reader) io.Reader { return countingReader{r, &p.done} }

type countingReader struct {
	io.Reader
	count *atomic.Int64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.count.Add(int64(n))
	return n, err
}
