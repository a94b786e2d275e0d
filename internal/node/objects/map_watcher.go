package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// How many changes a watcher keeps for its loop.
const (
	maxWatchItems = 8192
	maxWatchBytes = 8 << 20
)

// A watcher receives the changes of a key, or of all keys, and keeps them until the user's loop reads them.
// In a cluster, the ledger calls it as its receiver; in a process that is alone, aloneMap does.
//
// It ends by finish, which sets what the loop gets after the last change, and by end, after which no more
// changes are sent to it.
type watcher struct {
	m       *MapCore
	allKeys bool
	key     string // encoded

	obj     *ledger.Object
	session machine.Session

	changed   chan struct{} // has an element if there is something new for the loop
	confirmed chan struct{} // closed when the hub has answered, or never will

	mu          sync.Mutex
	request     uint64 // its number; 0 until it is known
	isConfirmed bool   // confirmed is closed
	items       []MapItem
	bytes       int
	err         error // why the watch has ended; the loop gets it after items
	endSent     bool  // the hub was asked to end the watch
}

// watch registers a watch for the changes of an encoded key, or of all keys, and returns an iterator over them.
// keyErr is why the key could not be encoded, or nil.
func (m *MapCore) watch(ctx context.Context, key []byte, keyErr error, allKeys bool) iter.Seq2[*MapItem, error] {
	w := &watcher{m: m, allKeys: allKeys, key: string(key), changed: make(chan struct{}, 1), confirmed: make(chan struct{})}

	err := keyErr
	if err == nil && !allKeys {
		err = m.CheckKey(ctx, key)
	}
	if err == nil {
		err = m.store.watch(ctx, w)
	}
	if err != nil {
		return func(yield func(*MapItem, error) bool) { yield(nil, err) }
	}

	stopAfterFunc := context.AfterFunc(ctx, func() {
		w.finish(context.Cause(ctx))
		w.end()
	})

	return func(yield func(*MapItem, error) bool) {
		defer w.end()
		defer stopAfterFunc()
		w.loop(ctx, yield)
	}
}

// WatchAll is Map.Watch for the changes of all keys.
func (m *MapCore) WatchAll(ctx context.Context) iter.Seq2[*MapItem, error] {
	return m.watch(ctx, nil, m.Err, true)
}

// watch asks the hub for the changes and waits until it has confirmed that.
func (c *clusterMap) watch(ctx context.Context, w *watcher) error {
	err := errTryAgain
	for errors.Is(err, errTryAgain) {
		err = w.sendWatch(ctx)
	}
	if err != nil {
		return err
	}

	select {
	case <-w.confirmed:
		return nil
	case <-ctx.Done():
		w.end()
		return context.Cause(ctx)
	}
}

// sendWatch asks the hub for the changes. It returns errTryAgain if the session was lost before the hub was
// asked.
func (w *watcher) sendWatch(ctx context.Context) (err error) {
	w.obj = w.m.object()
	if w.session, err = w.obj.Open(ctx); err != nil {
		return w.m.userError("watch", err)
	}

	op := proto.Op{Verb: proto.VerbMapWatch, Key: []byte(w.key)}
	if w.allKeys {
		op.A = 1
	}
	request, err := w.obj.Start(w.session, w, op)
	switch {
	case errors.Is(err, ledger.ErrLost):
		return errTryAgain
	case err != nil:
		return w.m.userError("watch", err)
	}

	w.mu.Lock()
	w.request = request
	hasEnded := w.err != nil
	w.mu.Unlock()
	if hasEnded { // before its number was known, so that end could not send it
		w.end()
	}
	return nil
}

// loop yields the changes, and then why the watch has ended.
func (w *watcher) loop(ctx context.Context, yield func(*MapItem, error) bool) {
	for {
		items, ended := w.takeItems()
		if err := context.Cause(ctx); err != nil {
			yield(nil, err)
			return
		}

		for i := range items {
			if !yield(&items[i], nil) {
				return
			}
		}

		switch {
		case len(items) > 0: // there may be more by now
		case ended != nil:
			yield(nil, ended)
			return
		default:
			select {
			case <-w.changed:
			case <-ctx.Done():
			}
		}
	}
}

func (w *watcher) takeItems() (items []MapItem, ended error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	items, w.items, w.bytes = w.items, nil, 0
	return items, w.err
}

// push adds a change. It returns false if the watch has ended, maybe because the loop is too slow.
func (w *watcher) push(e MapItem) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	tooMany := len(w.items) >= maxWatchItems
	tooLarge := len(w.items) > 0 && w.bytes+e.size() > maxWatchBytes
	switch {
	case w.err != nil:
	case tooMany, tooLarge:
		w.err = fmt.Errorf("%w: a watcher of map %q is %d changes behind; read again and start a new watch", fault.ErrOverloaded, w.m.Name, len(w.items))
	default:
		w.items = append(w.items, e)
		w.bytes += e.size()
	}
	w.wake()
	return w.err == nil
}

// finish sets why the watch has ended. Only the first reason counts.
func (w *watcher) finish(reason error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = reason
	}
	w.wake()
}

func (w *watcher) wake() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// end ends the watch, so that no more changes are sent.
func (w *watcher) end() {
	w.finish(context.Canceled)
	w.m.store.unwatch(w)
}

// unwatch asks the hub to end a watch, once.
func (c *clusterMap) unwatch(w *watcher) {
	w.mu.Lock()
	request := w.request
	send := request != 0 && !w.endSent
	w.endSent = w.endSent || send
	w.mu.Unlock()

	if send {
		w.obj.EndRequest(w.session, request, proto.Op{Verb: proto.VerbMapUnwatch, A: request})
	}
}

func (w *watcher) setConfirmed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.isConfirmed {
		w.isConfirmed = true
		close(w.confirmed)
	}
}

// Output implements ledger.Receiver.
func (w *watcher) Output(o *proto.Output) (done bool) {
	switch o.Code {
	case machine.OK:
		w.setConfirmed()
		return false

	case machine.Changed:
		e := MapItem{Kind: o.Aux, Revision: o.Num, key: string(o.Key)}
		if o.Aux == machine.Stored {
			e.encoded = bytes.Clone(o.Val)
		}
		if !w.push(e) {
			w.end()
		}
		return false

	case machine.Refused:
		w.finish(fmt.Errorf("%w: the node of a watcher of map %q is too far behind; read again and start a new watch", fault.ErrOverloaded, w.m.Name))
	case machine.Gone:
		w.finish(w.m.userError("watch", ledger.ErrGone))
	default:
		w.finish(fmt.Errorf("%w: watch of map %q", ErrInvalid, w.m.Name))
	}
	w.setConfirmed()
	return true
}

// Lost implements ledger.Receiver.
func (w *watcher) Lost() {
	w.finish(fmt.Errorf("%w while watching map %q: changes may be missing", w.m.lostError(), w.m.Name))
	w.setConfirmed()
}
