package gateway

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConsole_OnlyItsFilesNeedNoToken(t *testing.T) {
	h := serve(&fake{}, Config{Token: "secret"})
	request := func(method, path, header, value string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, path, nil)
		r.Header.Set(header, value)
		h.ServeHTTP(w, r)
		return w
	}

	for _, path := range []string{"/", "/console/console.js", "/console/console.css", "/console/icon.svg", "/console/licenses.txt"} {
		plain := request("GET", path, "Accept-Encoding", "gzip; q=0")
		if plain.Code != 200 || !strings.Contains(plain.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d %v", path, plain.Code, plain.Header())
		}

		compressed, err := gzip.NewReader(request("GET", path, "Accept-Encoding", "br, gzip").Body)
		if err != nil {
			t.Fatal(path, err)
		}
		if body, err := io.ReadAll(compressed); err != nil || !bytes.Equal(body, plain.Body.Bytes()) {
			t.Errorf("%s differs when it is compressed: %v", path, err)
		}

		if again := request("GET", path, "If-None-Match", plain.Header().Get("ETag")); again.Code != 304 {
			t.Errorf("%s is sent again: %d", path, again.Code)
		}
	}

	for _, line := range []string{"POST /", "GET /console/", "GET /console/../v1/runs", "GET /v1/objects/m/values"} {
		method, path, _ := strings.Cut(line, " ")
		if w := request(method, path, "Accept", "text/html"); w.Code != 401 {
			t.Errorf("%s without a token: %d", line, w.Code)
		}
	}
}
