// Crawler starts a small web site on this machine, follows its links with a goroutine for each
// page, and reports the broken ones. The goroutines share a map under a mutex.
//
//	go run ./examples/unchanged/crawler
//	distgear run -n 4 -spread all ./examples/unchanged/crawler
//
// Without -spread most goroutines stay at home, because they compute so little.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

var link = regexp.MustCompile(`href="([^"]+)"`)

type page struct {
	referrers []string // guarded by the crawler's mutex
	err       error    // set by the goroutine that fetches the page
}

type crawler struct {
	site    string
	pending sync.WaitGroup

	mu    sync.Mutex
	pages map[string]*page
}

func main() {
	server := httptest.NewServer(http.HandlerFunc(servePage))
	defer server.Close()

	c := &crawler{site: server.URL, pages: map[string]*page{}}
	c.follow(context.Background(), "start", "/0")
	c.pending.Wait()

	fmt.Println("visited", len(c.pages), "pages")
	for _, path := range slices.Sorted(maps.Keys(c.pages)) {
		if p := c.pages[path]; p.err != nil {
			slices.Sort(p.referrers)
			fmt.Printf("%s: %v, linked from %v\n", path, p.err, p.referrers)
		}
	}
}

// follow records a link, and visits its target if no link has led there before.
func (c *crawler) follow(ctx context.Context, from, to string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if p, seen := c.pages[to]; seen {
		p.referrers = append(p.referrers, from)
		return
	}

	p := &page{referrers: []string{from}}
	c.pages[to] = p
	c.pending.Go(func() { p.err = c.visit(ctx, to) })
}

// visit fetches a page and follows its links.
func (c *crawler) visit(ctx context.Context, path string) error {
	body, err := fetch(ctx, c.site+path)
	if err != nil {
		return err
	}

	for _, match := range link.FindAllSubmatch(body, -1) {
		c.follow(ctx, path, string(match[1]))
	}
	return nil
}

// fetch returns the body of a page. Home makes the request, so the site's address means the same
// on every machine, and the loss of a member repeats no request.
func fetch(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return nil, errors.New(response.Status)
	}
	return io.ReadAll(response.Body)
}

// servePage is a slow site of a hundred numbered pages, some of which are missing.
func servePage(w http.ResponseWriter, r *http.Request) {
	time.Sleep(10 * time.Millisecond)

	n, err := strconv.Atoi(r.URL.Path[1:])
	if err != nil || n%23 == 22 {
		http.NotFound(w, r)
		return
	}
	for i := range 4 {
		_, _ = fmt.Fprintf(w, `<a href="/%d">more</a>`, (4*n+i+1)%100)
	}
}
