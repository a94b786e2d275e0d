package gateway

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear/shared"
)

// twoQuarantines has the quarantine 1, and one with the ID 2 whose lifting is not confirmed.
type twoQuarantines struct{}

func (twoQuarantines) quarantines(context.Context, int) (quarantineList, error) {
	return quarantineList{Quarantines: []shared.QuarantineInfo{{ID: 1, Effect: "frozen", Object: "m", Stack: "the stack"}}}, nil
}

func (twoQuarantines) liftQuarantine(_ context.Context, id uint64) error {
	switch id {
	case 1:
		return nil
	case 2:
		return errors.New("the log has not confirmed it")
	}
	return shared.ErrNoQuarantine
}

func TestQuarantines(t *testing.T) {
	h := newHandler(&fake{quarantineBackend: twoQuarantines{}}, Config{}, nil)
	for _, tc := range []struct {
		method, path string
		status       int
		body         string
	}{
		{"GET", "/v1/quarantines", http.StatusOK, "the stack"},
		{"GET", "/v1/quarantines?limit=x", http.StatusBadRequest, "limit"},
		{"POST", "/v1/quarantines/1/lift", http.StatusOK, `"lifted"`},
		{"POST", "/v1/quarantines/2/lift", http.StatusGatewayTimeout, "not confirmed"},
		{"POST", "/v1/quarantines/3/lift", http.StatusNotFound, "no quarantine 3"},
		{"POST", "/v1/quarantines/all/lift", http.StatusBadRequest, "is a number"},
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), tc.method, "http://127.0.0.1"+tc.path, nil))
		if w.Code != tc.status || !strings.Contains(w.Body.String(), tc.body) {
			t.Errorf("%s %s: %d %s", tc.method, tc.path, w.Code, w.Body)
		}
	}
}
