package gateway

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
)

// forgetfulHub is a transferBackend that takes or gives one chunk, and then knows the transfer no more.
type forgetfulHub struct {
	mu    sync.Mutex
	ended int
}

func (f *forgetfulHub) takeTransferStep(_ context.Context, step status.TransferStep, data []byte) (status.TransferAnswer, []byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case step.Verb == status.EndTransfer:
		f.ended++
	case step.Verb != status.MoveData:
	case step.Offset > 0:
		return status.TransferAnswer{}, nil, status.StateErrorf(status.Gone, "the hub has restarted")
	case len(data) > 0:
		return status.TransferAnswer{Offset: int64(len(data))}, nil, nil
	default:
		return status.TransferAnswer{Offset: 5}, []byte(`{"in"`), nil
	}
	return status.TransferAnswer{}, nil, nil
}

func TestTransfers_AFailedExportDoesNotLookWhole(t *testing.T) {
	url, _ := running(t, &fake{transferBackend: new(forgetfulHub)}, Config{})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v1/states/shop/export", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if file, err := io.ReadAll(response.Body); err == nil || string(file) != "{\"in\"\n{\"error\":\"the hub has restarted\"}\n" {
		t.Errorf("the client reads %q, and then %v", file, err)
	}
}

func TestTransfers_OnlyTheEndOfAnImportIsInDoubt(t *testing.T) {
	hub := new(forgetfulHub)
	h := serve(&fake{transferBackend: hub}, Config{MaxBody: 100})
	do(t, h, "POST", "/v1/states/shop/import", strings.Repeat(" ", 3*status.TransferChunk)).problem(t, 503, "unavailable", "never ran")
	do(t, h, "POST", "/v1/states/shop/import", "{}").problem(t, 504, "outcome-unknown", "unknown")
	if hub.ended != 2 {
		t.Errorf("the hub was told of %d ends", hub.ended)
	}
}
