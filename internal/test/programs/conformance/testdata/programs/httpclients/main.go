// Goroutines use HTTP clients in all the usual ways, and the server gets each request once.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"corpus/internal/steps"
)

var (
	plain, secure, silent, closed string // the addresses of main's servers
	folder                        string // with the bodies of requests

	own     = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}, Timeout: time.Hour}
	secret  *http.Client
	patient = &http.Client{Transport: &http.Transport{ExpectContinueTimeout: time.Hour}}

	errEnough = errors.New("enough")
)

// A signer is a RoundTripper of the program.
type signer struct{ next http.RoundTripper }

func (s signer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Signature", "signed")
	return s.next.RoundTrip(r)
}

// A countdown is a body of unknown length, which sets a trailer at its end.
type countdown struct {
	left    byte
	trailer http.Header
}

func (c *countdown) Read(p []byte) (int, error) {
	if c.left == 0 {
		c.trailer.Set("End", "zero")
		return 0, io.EOF
	}
	p[0] = c.left
	c.left--
	return 1, nil
}

// Each use gets a query that no other request has.
var uses = []func(query string) any{
	func(query string) any { return text(http.Get(plain + "/hello" + query)) },
	func(query string) any { return must(http.Get(plain+"/empty"+query)).Body == http.NoBody },
	func(query string) any {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		defer transport.CloseIdleConnections()
		return text((&http.Client{Transport: signer{transport}, Timeout: time.Hour}).Get(plain + "/hello" + query))
	},
	func(query string) any {
		client := http.Client{Transport: new(http.Transport), Jar: must(cookiejar.New(nil))}
		response := must(client.Post(plain+"/login"+query, "", strings.NewReader("sent twice")))
		return text(response, nil) + " " + response.Request.URL.Path
	},
	func(query string) any {
		response := must(secret.Get(secure + "/hello" + query))
		return fmt.Sprint(text(response, nil), response.TLS.PeerCertificates[0].Subject.Organization)
	},

	// The bodies of requests.
	func(query string) any {
		return text(own.Post(plain+"/sum"+query, "", bytes.NewReader([]byte("bytes"))))
	},
	func(query string) any { return text(own.Post(plain+"/sum"+query, "", must(os.Open(folder+"/small")))) },
	func(query string) any {
		f := must(os.Open(folder + "/large"))
		defer f.Close()
		return text(own.Post(plain+"/sum"+query, "", bufio.NewReader(f)))
	},
	func(query string) any {
		body := &countdown{3, http.Header{"End": nil}}
		request := must(http.NewRequest("PUT", plain+"/sum"+query, body))
		request.Trailer = body.trailer
		return text(own.Do(request))
	},
	func(query string) any {
		questions, ask := io.Pipe()
		response, answer := must(http.Post(plain+"/echo"+query, "", questions)), make([]byte, 4)
		must(io.WriteString(ask, "ping"))
		must(io.ReadFull(response.Body, answer))
		ask.Close()
		return string(answer) + text(response, nil)
	},

	// A body that no server has been sent is still there for the next.
	func(query string) any { return postToSpare(query, bytes.NewBufferString("for the spare")) },
	func(query string) any { return postToSpare(query, strings.NewReader("for the spare")) },
	func(query string) any {
		f := must(os.Open(folder + "/large"))
		defer f.Close()
		return postToSpare(query, bufio.NewReader(f))
	},
	func(query string) any {
		body := bytes.NewBufferString("not wanted")
		request := must(http.NewRequest("POST", plain+"/empty"+query, body))
		request.Header.Set("Expect", "100-continue")
		request.Close = true // or Go sends the body anyway, to keep the connection
		must(patient.Do(request)).Body.Close()
		return body.Len()
	},
	func(query string) any {
		f := must(os.Open(folder + "/large"))
		defer f.Close()
		response := must(own.Post(plain+"/echo"+query, "", bufio.NewReader(f)))
		defer response.Body.Close()
		return checksum(response.Body) == checksum(bytes.NewReader(largeText))
	},

	// The bodies of responses.
	func(query string) any {
		ctx, cancel := context.WithCancelCause(context.Background())
		response := must(own.Do(must(http.NewRequestWithContext(ctx, "GET", plain+"/medium"+query, nil))))
		defer response.Body.Close()
		cancel(errEnough)
		time.Sleep(20 * time.Millisecond) // Go's transport closes the connection on a goroutine of its own
		_, err := io.ReadAll(response.Body)
		return errors.Is(err, errEnough)
	},
	func(query string) any {
		response := must(own.Get(plain + "/large" + query))
		defer response.Body.Close()
		announced := response.Trailer // which the end of the body fills in
		return fmt.Sprint(checksum(response.Body), " ", announced)
	},
	func(query string) any {
		response := must(own.Get(plain + "/endless" + query))
		must(io.ReadFull(response.Body, make([]byte, 5)))
		response.Body.Close()
		_, err := response.Body.Read(make([]byte, 1))
		return err
	},
	func(query string) any {
		ctx, cancel := context.WithCancelCause(context.Background())
		response := must(own.Do(must(http.NewRequestWithContext(ctx, "GET", plain+"/endless"+query, nil))))
		defer response.Body.Close()
		must(io.ReadFull(response.Body, make([]byte, 5)))
		cancel(errEnough)
		_, err := io.ReadAll(response.Body)
		return errors.Is(err, errEnough)
	},

	// Failures.
	func(string) any {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Millisecond)
		defer cancel()
		_, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "GET", silent, nil)))
		return errors.Is(err, context.DeadlineExceeded)
	},
	func(string) any { return timesOut(own.Transport) },
	func(string) any { return timesOut(signer{own.Transport}) },
	func(query string) any {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_, err := own.Do(must(http.NewRequestWithContext(ctx, "GET", plain+"/never", nil)))
		return errors.Is(err, context.Canceled)
	},
	func(string) any {
		_, err := own.Get(closed)
		var ofURL *url.Error
		var ofSocket *net.OpError
		return errors.Is(err, syscall.ECONNREFUSED) && errors.As(err, &ofURL) && errors.As(err, &ofSocket)
	},
	func(string) (panicked any) {
		defer func() { panicked = recover() }()
		transport := &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { panic("no proxy") }}
		return text((&http.Client{Transport: transport}).Get(plain + "/never"))
	},
}

// postToSpare posts a body to a port that refuses it, and then to the server. It also returns what is left of the body.
func postToSpare(query string, body io.Reader) string {
	if _, err := own.Post(closed, "", body); err == nil {
		return "the port is open"
	}
	return fmt.Sprint(text(own.Post(plain+"/sum"+query, "", body)), len(must(io.ReadAll(body))))
}

func timesOut(transport http.RoundTripper) bool {
	_, err := (&http.Client{Transport: transport, Timeout: 5 * time.Millisecond}).Get(silent)
	var failure net.Error
	return errors.As(err, &failure) && failure.Timeout()
}

func main() {
	counter := &site{requests: map[string]int{}}
	withTLS := httptest.NewUnstartedServer(counter)
	withTLS.EnableHTTP2 = true
	withTLS.StartTLS()
	plain, secure = httptest.NewServer(counter).URL, withTLS.URL

	trusted := x509.NewCertPool()
	trusted.AddCert(withTLS.Certificate())
	secret = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, ForceAttemptHTTP2: true}}

	// One port accepts no connection. The other is that of a connection, so no other program can listen there.
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	connection := must(net.Dial("tcp", listener.Addr().String()))
	defer connection.Close()
	silent, closed = "http://"+listener.Addr().String(), "http://"+connection.LocalAddr().String()

	folder = must(os.MkdirTemp("", "bodies"))
	defer os.RemoveAll(folder)
	os.WriteFile(folder+"/small", []byte("a file"), 0o600)
	os.WriteFile(folder+"/large", largeText, 0o600)

	// Of two goroutines in turn, at least one runs in a member.
	for i := range 2 * len(uses) {
		steps.InTurn(func() { fmt.Println(i/2, uses[i/2](fmt.Sprint("?", i))) })
	}

	// One goroutine begins to read a response, and others go on.
	for i := range 2 {
		response := must(own.Get(fmt.Sprint(plain, "/large?handed", i)))
		must(io.ReadFull(response.Body, make([]byte, 10)))
		steps.InTurn(func() { must(io.ReadFull(response.Body, make([]byte, 10))) }, func() { fmt.Println(checksum(response.Body)) })
		fmt.Println(response.Body.Close(), response.Trailer)
	}

	counter.mu.Lock()
	defer counter.mu.Unlock()
	fmt.Println(len(counter.requests), "addresses")
	for address, n := range counter.requests {
		if n != 1 {
			fmt.Println(n, "requests for", address)
		}
	}
}

func text(response *http.Response, err error) string {
	defer must(response, err).Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
