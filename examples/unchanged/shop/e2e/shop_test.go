//go:build e2e

// Package e2e tests a running shop from outside. In the shop's folder:
//
//	distgear run -copies 3 -faults stop,kill,restart -test 'go test -tags e2e ./e2e' . 127.0.0.1:8080
package e2e

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"testing"
)

var shop = "http://" + cmp.Or(os.Getenv("DISTGEAR_FRONT"), "127.0.0.1:8080")

// Each order has the next number, and takes its cart from the stock.
func TestOrders(t *testing.T) {
	const customers = 10
	before := call(t, http.DefaultClient, "GET", "/stock")["tea"]

	last := 0
	for i := range customers {
		jar, _ := cookiejar.New(nil) // it fails for no options
		customer := &http.Client{Jar: jar}
		call(t, customer, "POST", "/session")
		call(t, customer, "POST", "/cart/tea")
		if cart := call(t, customer, "POST", "/cart/tea"); cart["tea"] != 2 {
			t.Fatalf("the cart has %v, want 2 of tea", cart)
		}

		order := call(t, customer, "POST", "/checkout")["order"]
		if i > 0 && order != last+1 {
			t.Fatalf("order %d follows order %d", order, last)
		}
		last = order
	}

	if after := call(t, http.DefaultClient, "GET", "/stock")["tea"]; after != before-2*customers {
		t.Fatalf("the stock of tea has gone from %d to %d, want %d less", before, after, 2*customers)
	}
}

// call sends a request once, and returns the numbers in its answer.
func call(t *testing.T, client *http.Client, method, path string) (numbers map[string]int) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, shop+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err == nil && len(body) > 0 {
		err = json.Unmarshal(body, &numbers)
	}
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s: %s (%v)", method, path, response.Status, body, err)
	}
	return numbers
}
