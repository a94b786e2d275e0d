package protocoltest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// Request returns the bytes first, followed by texts.
func Request(first []byte, texts ...string) protocol.Writer {
	w := protocol.Writer(first)
	for _, text := range texts {
		w.Text(text)
	}
	return w
}

// Ask sends a request to the store. It returns the rest of the answer, which must have the status.
func (p *Peer) Ask(request []byte, status byte) protocol.Reader {
	p.t.Helper()
	count := rand.Uint64()
	p.Send(protocol.Message{Kind: protocol.Store, Count: count, Body: request})
	answer := p.Expect(protocol.Store)

	r := protocol.Reader{Rest: answer.Body}
	if r.Byte() != status || answer.Count != count {
		p.t.Fatalf("the store answered %.200q to request %d; want status %d to %d", answer.Body, answer.Count, status, count)
	}
	return r
}

// ChangeStore sends one write with n random changes of all kinds and sizes, and applies them to model.
func (p *Peer) ChangeStore(model map[string]string, random *rand.Rand, n int) {
	p.t.Helper()
	text := func(lengths ...int) string {
		length := lengths[random.IntN(len(lengths))]
		return strings.Repeat("abc", length/3+2)[random.IntN(3):][:length] + "xy"[:random.IntN(3)]
	}

	request := protocol.Writer{protocol.StoreWrite}
	for range n {
		key := text(0, 1, 2, protocol.OrderedPrefix-1, protocol.OrderedPrefix+1, 140_000)
		switch choice := random.IntN(20); {
		case choice == 0:
			prefix := text(1, 2)
			request = Request(append(request, protocol.StoreDrop), prefix)
			maps.DeleteFunc(model, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
		case choice < 5:
			request = Request(append(request, protocol.StoreDelete), key)
			delete(model, key)
		default:
			model[key] = text(0, 1, 100, 1000, 4000, 20_000, 128<<10-1, 300_000)
			request = Request(append(request, protocol.StorePut), key, model[key])
		}
	}
	p.Ask(request, protocol.StoreDone)
}

// ExpectStore ends the test unless both lookups and scans find exactly model in the store.
func (p *Peer) ExpectStore(model map[string]string) {
	p.t.Helper()
	keys := append(slices.Sorted(maps.Keys(model)), "absent")
	r := p.Ask(Request([]byte{protocol.StoreGet}, keys...), protocol.StoreDone)
	for _, key := range keys {
		if want, ok := model[key]; r.Bool() != ok || ok && r.Text() != want || r.Failed {
			p.t.Fatalf("the store has the wrong value for %.20q", key)
		}
	}

	scanned := map[string]string{}
	var order []string
	for key, more := "", true; more; {
		request := Request([]byte{protocol.StoreScan}, key)
		request.Bool(len(order) > 0)
		request.Text("\xff")
		request.Uint(7)
		request.Uint(1 << 20)

		r = p.Ask(request, protocol.StoreDone)
		for more = len(r.Rest) > 0; len(r.Rest) > 0; {
			key = r.Text()
			scanned[key] = r.Text()
			order = append(order, key[:min(len(key), protocol.OrderedPrefix)])
		}
	}
	if !maps.Equal(scanned, model) || len(order) != len(model) || !slices.IsSorted(order) {
		p.t.Fatalf("a scan found %d entries; want %d, in order and with their values", len(order), len(model))
	}
}
