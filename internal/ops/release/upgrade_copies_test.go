//go:build linux

package main

// This file adds copies of a server to TestUpgrade: one that each release has built from the same source.

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"

	"github.com/distgear/distgear/internal/test/testkit"
)

// shopCopies are the copies of the example shop, and one customer of them all.
type shopCopies struct {
	releases map[string]string // of the copies, by their URLs
	customer client
	teas     int // in the customer's cart
}

// startCopy starts a copy that a release has built.
func (u *upgrade) startCopy(release string) {
	t, s, file := u.t, &u.shop, filepath.Join(u.dir, release, "shop")
	if _, err := os.Stat(file); err != nil {
		tool := filepath.Join(u.dir, release, "distgear")
		run(t, filepath.Join(root, "examples/unchanged/shop"), nil, tool, "build", "-buildvcs=false", "-ldflags=-s -w", "-o", file, ".")
	}

	isFirst := s.releases == nil
	if isFirst {
		jar, err := cookiejar.New(nil)
		must(t, err)
		s.releases, s.customer = map[string]string{}, client{http: &http.Client{Jar: jar, Timeout: testkit.Patience}}
	}

	address := testkit.FreeAddrs(t, 1)[0]
	url := "http://" + address
	s.releases[url] = release
	start(t, release+" copy", []string{"DISTGEAR_TOKEN=" + token, "DISTGEAR_HUB=" + u.hubURLs()}, file, address)
	await(t, func() error { return s.customer.send("GET", url+"/stock", nil) })
	if isFirst {
		must(t, s.customer.send("POST", url+"/session", nil))
	}
	u.buyAtEachCopy()
}

// buyAtEachCopy adds a tea to the cart through each copy, which must have all earlier ones.
func (u *upgrade) buyAtEachCopy() {
	t, s := u.t, &u.shop
	for url, release := range s.releases {
		response, err := s.customer.http.Post(url+"/cart/tea", "", nil)
		must(t, err)
		cart, err := io.ReadAll(response.Body)
		response.Body.Close()

		s.teas++
		if want := fmt.Sprintf("{\"tea\":%d}\n", s.teas); err != nil || string(cart) != want {
			t.Fatalf("the %s copy answers %q, %v; want %q", release, cart, err, want)
		}
	}
}
