// Package console serves the files of the web console, which are built from the sources in _web by
// `make console`.
//
//	if console.Has(r) {
//		console.Serve(w, r)
//	}
//
// The files contain nothing about the cluster, so they need no authorization. The page reads all
// its data from the gateway's documented routes, by relative URLs.
package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// policy lets the page load only its own files and talk only to its own gateway. Trusted types make
// the browser refuse to turn any string into markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// files has the files by their paths. The media types are explicit, because package mime takes them
// from the system, which may have them wrong.
var files = map[string]func() file{
	"/":                     loadOnce("index.html", "text/html; charset=utf-8"),
	"/console/console.js":   loadOnce("console.js", "text/javascript; charset=utf-8"),
	"/console/console.css":  loadOnce("console.css", "text/css; charset=utf-8"),
	"/console/icon.svg":     loadOnce("icon.svg", "image/svg+xml"),
	"/console/licenses.txt": loadOnce("licenses.txt", "text/plain; charset=utf-8"),
}

type file struct {
	mediaType, etag   string
	plain, compressed []byte
}

// loadOnce returns a function that reads and compresses a file when it is first requested.
func loadOnce(name, mediaType string) func() file {
	return sync.OnceValue(func() file {
		plain, err := dist.ReadFile("dist/" + name)
		if err != nil {
			panic(err) // the file is embedded
		}

		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, _ = w.Write(plain) // a buffer does not fail
		_ = w.Close()

		return file{mediaType, fmt.Sprintf(`W/"%.12x"`, sha256.Sum256(plain)), plain, compressed.Bytes()}
	})
}

// Has reports whether a request asks for a file of the console.
func Has(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && files[r.URL.Path] != nil
}

// Serve answers a request for which Has is true.
func Serve(w http.ResponseWriter, r *http.Request) {
	f := files[r.URL.Path]()

	head := w.Header()
	head.Set("Content-Type", f.mediaType)
	head.Set("Content-Security-Policy", policy)
	head.Set("Referrer-Policy", "same-origin")
	head.Set("Cache-Control", "no-cache") // the browser asks each time, so it sees an upgrade at once
	head.Set("ETag", f.etag)
	head.Add("Vary", "Accept-Encoding")

	body := f.plain
	if acceptsGzip(r) {
		head.Set("Content-Encoding", "gzip")
		body = f.compressed
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func acceptsGzip(r *http.Request) bool {
	accepted := strings.ToLower(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""))
	for element := range strings.SplitSeq(accepted, ",") {
		if coding, quality, _ := strings.Cut(element, ";q="); coding == "gzip" {
			q, err := strconv.ParseFloat(quality, 64)
			return err != nil || q > 0
		}
	}
	return false
}
