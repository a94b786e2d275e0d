//go:build linux && (amd64 || arm64)

package conformance

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

var haproxy = flag.String("haproxy", "", "the `path` of HAProxy, to test the shop behind it too")

// The example servers behave the same as one ordinary process and as three copies, of which one is killed.
func TestCopies_Examples(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	for name, test := range sampleOfMap(t, 1, map[string]func(*testing.T, site){
		"shop":      shopSellsEachItemOnce,
		"chat":      chatReachesAllClients,
		"workqueue": workqueueUsesAllWorkers,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Run("alone", func(t *testing.T) {
				address := testkit.FreeAddrs(t, 1)[0]
				startOrdinaryServer(t, address, buildExample(t, plain, name), address)
				test(t, site{addresses: []string{address, address, address}})
			})

			server := buildCopies(t, filepath.Join(examples, name))
			t.Run("copies", func(t *testing.T) { test(t, startSite(t, server)) })
			if name == "shop" {
				t.Run("guesses", func(t *testing.T) { shopMakesNoGuess(t, server) })
				t.Run("haproxy", func(t *testing.T) {
					if *haproxy == "" {
						t.Skip("it needs HAProxy; run it with:", testkit.Command(t), "-haproxy haproxy")
					}
					test(t, startSite(t, server).behindHAProxy(t))
				})
			}
		})
	}
}

func shopSellsEachItemOnce(t *testing.T, s site) {
	v := s.newVisitor(t)
	v.expect(0, "POST /session", "")
	v.expect(1, "POST /cart/tea", `{"tea":1}`)
	v.expect(2, "POST /cart/tea", `{"tea":2}`)
	s.newVisitor(t).expect(1, "GET /cart", "no session: POST /session first")

	// Thirty customers want ten teapots.
	customers := make([]visitor, 30)
	var got, want [30]string
	var buying sync.WaitGroup
	for i := range customers {
		customers[i], want[i] = s.newVisitor(t), "teapot: 0 in stock"
		if i < 10 {
			want[i] = fmt.Sprintf(`{"order":%d}`, i+1)
		}
		buying.Go(func() {
			customers[i].expect(i, "POST /session", "")
			customers[i].expect(i+1, "POST /cart/teapot", `{"teapot":1}`)
			got[i] = customers[i].ask(i+2, "POST /checkout")
		})
	}
	buying.Wait()
	if !slices.Equal(slices.Sorted(slices.Values(got[:])), slices.Sorted(slices.Values(want[:]))) {
		t.Errorf("the checkouts were answered with %q", got)
	}

	// The sessions outlive the copy that made them or changed them last.
	s.killFirstCopy(t)
	for i, customer := range customers {
		cart := `{"teapot":1}`
		if strings.Contains(got[i], "order") {
			cart = "{}"
		}
		customer.expect(1, "GET /cart", cart)
	}
	v.expect(1, "POST /checkout", `{"order":11}`)
	v.expect(2, "POST /checkout", "the cart is empty")
	v.expect(2, "GET /stock", `{"coffee":1000,"tea":998,"teapot":0}`)
}

func chatReachesAllClients(t *testing.T, s site) {
	v := s.newVisitor(t)
	var clients []*bufio.Reader
	for i := range s.addresses {
		body, err := v.open(i, "GET /rooms/go")
		must(t, err)
		t.Cleanup(func() { _ = body.Close() })
		clients = append(clients, bufio.NewReader(body))
	}
	broadcast := func(at, message int) string {
		answer := v.ask(at, fmt.Sprint("POST /rooms/go?text=", message))
		for i, client := range clients {
			if line, err := client.ReadString('\n'); line != fmt.Sprintln(message) {
				t.Fatalf("client %d got %q, %v; want %d, which was answered with %q", i, line, err, message, answer)
			}
		}
		return answer
	}

	v.expect(1, "POST /rooms/other?text=unheard", "sent to 0")
	for i := range 30 {
		broadcast(i, i)
	}
	if s.copies == nil {
		return
	}

	s.killFirstCopy(t)
	testkit.Eventually(t, "the dead copy's client leaves", func() bool { return v.ask(1, "GET /rooms/go/clients") == "2" })
	v.expect(1, "POST /rooms/go?text=last", "sent to 2")
}

func workqueueUsesAllWorkers(t *testing.T, s site) {
	v := s.newVisitor(t)
	countPrimes := func(at int) (rangesOfWorker map[string]int) {
		var answer struct {
			Primes int
			Ranges map[string]int
		}
		text := v.ask(at, "GET /primes/100000")
		if err := json.Unmarshal([]byte(text), &answer); err != nil || answer.Primes != 9592 {
			t.Fatalf("got %q, want 9592 primes", text)
		}
		return answer.Ranges
	}

	for i := range s.addresses {
		workers := map[string]bool{}
		testkit.Eventually(t, "all copies have worked for one master", func() bool {
			for worker := range countPrimes(i) {
				workers[worker] = true
			}
			return len(workers) == max(len(s.copies), 1)
		})
	}

	s.killFirstCopy(t)
	countPrimes(1)
}

// A site is a running example. Its three addresses are equal if it runs alone or behind a load balancer.
type site struct {
	addresses []string
	copies    []*runningCopy // nil if it runs alone
}

func startSite(t *testing.T, server copiedServer) site {
	return startSiteAtItsHub(t, server.withNewState(t))
}

func startSiteAtItsHub(t *testing.T, server copiedServer) site {
	s := site{addresses: testkit.FreeAddrs(t, 3)}
	for _, address := range s.addresses {
		s.copies = append(s.copies, server.spawn(t, address))
	}
	for _, address := range s.addresses {
		awaitHTTP(t, address)
	}
	return s
}

// behindHAProxy uses the shop's own configuration, with other ports.
func (s site) behindHAProxy(t *testing.T) site {
	config, err := os.ReadFile(filepath.Join(examples, "shop", "haproxy.cfg"))
	must(t, err)
	front, text := testkit.FreeAddrs(t, 1)[0], string(config)
	for i, address := range append([]string{front}, s.addresses...) {
		text = strings.ReplaceAll(text, fmt.Sprint("127.0.0.1:808", i), address)
	}

	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	startOrdinaryServer(t, front, *haproxy, "-f", path)
	return site{[]string{front, front, front}, s.copies}
}

func (s site) killFirstCopy(t *testing.T) {
	if s.copies != nil {
		s.copies[0].kill(t)
	}
}

func startOrdinaryServer(t *testing.T, address, program string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	awaitHTTP(t, address)
}

func awaitHTTP(t *testing.T, address string) {
	v := site{addresses: []string{address}}.newVisitor(t)
	testkit.Eventually(t, "an answer from "+address, func() bool { return v.ask(0, "GET /") == "404 page not found" })
}

// A visitor is an HTTP client with cookies. Its methods take the number of an address, which wraps around.
type visitor struct {
	t         *testing.T
	addresses []string
	client    *http.Client
}

func (s site) newVisitor(t *testing.T) visitor {
	jar, err := cookiejar.New(nil)
	must(t, err)
	return visitor{t, s.addresses, &http.Client{Jar: jar, Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}}
}

func (v visitor) open(at int, line string) (io.ReadCloser, error) {
	method, path, _ := strings.Cut(line, " ")
	request, err := http.NewRequestWithContext(v.t.Context(), method, "http://"+v.addresses[at%len(v.addresses)]+path, nil)
	if err != nil {
		return nil, err
	}

	response, err := v.client.Do(request)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// ask returns the body of the answer, or the text of an error.
func (v visitor) ask(at int, line string) string {
	body, err := v.open(at, line)
	if err != nil {
		return err.Error()
	}
	defer body.Close()

	text, err := io.ReadAll(body)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(text))
}

func (v visitor) expect(at int, line, want string) {
	v.t.Helper()
	if got := v.ask(at, line); got != want {
		v.t.Errorf("%s: got %q, want %q", line, got, want)
	}
}
