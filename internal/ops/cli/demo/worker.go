package demo

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
)

// Work is the input of every action of the demo.
type Work struct {
	Release string        `json:"release"`
	Step    string        `json:"step"`
	Takes   time.Duration `json:"takes"`
	Text    string        `json:"text,omitempty"`
	Broken  bool          `json:"broken,omitempty"`
	Undo    time.Duration `json:"undo,omitempty"` // duration of the undo; zero means defaultUndoTime
}

// name identifies the work in file names and in the workers' journal.
func (w Work) name() string { return w.Release + "." + w.Step }

// Artifact is the result of every action of the demo: the file that it wrote.
type Artifact struct {
	Path string           `json:"path"`
	Sum  string           `json:"sum"`
	Node cluster.NodeName `json:"node"`
}

// actions holds the demo's actions. Workers handle them; the demo's own process only builds
// plans with them.
type actions struct {
	root   string // the demo's folder
	name   cluster.NodeName
	folder string // the folder under root/nodes that the actions write to

	Fetch, Join, Start *distgear.Action[Work, Artifact] // deploy
	Reserve, Migrate   *distgear.Action[Work, Artifact] // migrate
	Index              *distgear.Action[Work, Artifact] // index

	OrderSteps []*distgear.Action[Work, Artifact] // order, in sequence
}

func newActions(root string, name cluster.NodeName) *actions {
	k := &actions{root: root, name: name, folder: string(name)}
	write := func(kind string) *distgear.Action[Work, Artifact] {
		return &distgear.Action[Work, Artifact]{Name: kind, Do: k.do, Undo: k.undo}
	}
	k.Fetch, k.Join, k.Start = write("fetch"), write("join"), write("start")
	k.Reserve, k.Migrate = write("reserve"), write("migrate")
	for _, kind := range orderSteps() {
		k.OrderSteps = append(k.OrderSteps, write("order-"+kind))
	}

	shared := &actions{root: root, name: name, folder: "shared"} // one folder for all nodes makes the action idempotent
	k.Index = &distgear.Action[Work, Artifact]{Name: "index", Do: shared.do, Idempotent: true, Retries: 3}
	return k
}

func (k *actions) handlers() []distgear.Handler {
	if isMaster(k.name) {
		return []distgear.Handler{k.orderEvent()}
	}

	hs := []distgear.Handler{k.Fetch, k.Join, k.Start, k.Reserve, k.Migrate, k.Index}
	for _, a := range k.OrderSteps {
		hs = append(hs, a)
	}
	return hs
}

func (k *actions) file(w Work) string { return filepath.Join(k.root, "nodes", k.folder, w.name()) }

// do writes the step's file in this node's folder: a placeholder at once, and the content after
// w.Takes. A worker that is killed in between leaves a partial file behind.
func (k *actions) do(ctx context.Context, w Work) (Artifact, error) {
	if err := k.appendJournal(entry{Step: w.name(), What: "do"}); err != nil {
		return Artifact{}, err
	}

	file := k.file(w)
	if err := os.WriteFile(file, []byte("partial"), 0o600); err != nil {
		return Artifact{}, err
	}
	if err := sleep(ctx, w.Takes); err != nil {
		return Artifact{}, err
	}
	if w.Broken {
		return Artifact{}, errors.New("port 8080 is taken")
	}

	text := w.Text + "\n" + w.Step + " on " + string(k.name) + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return Artifact{}, err
	}
	return Artifact{Path: file, Sum: checksum([]byte(text)), Node: k.name}, k.appendJournal(entry{Step: w.name(), What: "done"})
}

// undo removes the step's file, if it exists.
func (k *actions) undo(ctx context.Context, d distgear.Did[Work, Artifact]) error {
	if err := k.appendJournal(entry{Step: d.In.name(), What: "undo", Outcome: d.Outcome.String()}); err != nil {
		return err
	}
	if err := sleep(ctx, cmp.Or(d.In.Undo, defaultUndoTime)); err != nil {
		return err
	}

	err := os.Remove(k.file(d.In))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return k.appendJournal(entry{Step: d.In.name(), What: "undone"})
}

const defaultUndoTime = 250 * time.Millisecond // long enough to be seen

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func checksum(b []byte) string {
	h := sha256.Sum256(b)
	return hex.EncodeToString(h[:6])
}

// appendJournal appends a line to the journal that all workers share, against which the demo
// checks the records of runs. Each line is appended atomically.
func (k *actions) appendJournal(e entry) error {
	e.Node = k.name
	f, err := os.OpenFile(filepath.Join(k.root, "journal"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	line, _ := json.Marshal(e) // strings only
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}

// entry is a line of the workers' journal.
type entry struct {
	Step    string           `json:"step"`
	What    string           `json:"what"`              // do, done, undo, undone
	Outcome string           `json:"outcome,omitempty"` // for undo: the step's outcome, as passed to Undo
	Node    cluster.NodeName `json:"node"`
}

// readJournal returns the entries written so far.
func readJournal(root string) ([]entry, error) {
	b, err := os.ReadFile(filepath.Join(root, "journal"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}

	var es []entry
	for line := range bytes.Lines(b) {
		var e entry
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("journal: %w", err)
		}
		es = append(es, e)
	}
	return es, nil
}

// readFiles returns the contents of the workers' files, by node/name.
func readFiles(root string) (map[string]string, error) {
	paths, err := filepath.Glob(filepath.Join(root, "nodes", "*", "*"))
	files := map[string]string{}
	for _, p := range paths {
		b, e := os.ReadFile(p)
		err = errors.Join(err, e)
		files[filepath.Base(filepath.Dir(p))+"/"+filepath.Base(p)] = string(b)
	}
	return files, err
}

// Worker runs a worker process. It joins the hub under the given name, prints "ready" to out,
// and serves until in is closed or ctx ends. Its files are under root.
func Worker(ctx context.Context, name cluster.NodeName, hub, root string, in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with the process, or when the demo closes the pipe
		_, _ = io.Copy(io.Discard, in)
		cancel()
	}()

	n, err := distgear.Join(ctx, distgear.Config{
		Cluster: clusterName, Name: name, Hub: hub, Token: os.Getenv("DISTGEAR_TOKEN"), TLS: noPath,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	if err := n.Handle(newActions(root, name).handlers()...); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(out, "ready"); err != nil {
		return err
	}

	<-ctx.Done()
	lctx, stop := context.WithTimeout(context.Background(), time.Second)
	defer stop()
	if err := n.Leave(lctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return nil
}
