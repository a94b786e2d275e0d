// Shop is a web shop that keeps its stock and its sessions in memory. In this folder:
//
//	go run . 127.0.0.1:8080
//
// Or as three copies behind a load balancer:
//
//	distgear run -copies 3 . 127.0.0.1:808{copy}
//	haproxy -f haproxy.cfg
//
// Then, either way:
//
//	curl -c cookies -X POST 127.0.0.1:8080/session
//	curl -b cookies -X POST 127.0.0.1:8080/cart/tea
//	curl -b cookies -X POST 127.0.0.1:8080/checkout
//	curl 127.0.0.1:8080/stock
package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"net/http"
	"os"
	"sync"
)

// A server is the whole state of the shop. A handler that needs two locks takes the session's first.
type server struct {
	sessionsMu sync.RWMutex
	sessions   map[string]*session

	stockMu sync.RWMutex
	stock   map[string]int
	orders  int
}

// A session has a lock of its own, so that customers do not wait for each other.
type session struct {
	mu   sync.RWMutex
	cart map[string]int
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: shop ADDRESS")
	}

	srv := &server{
		sessions: map[string]*session{},
		stock:    map[string]int{"coffee": 1000, "tea": 1000, "teapot": 10},
	}

	http.HandleFunc("GET /stock", srv.showStock)
	http.HandleFunc("POST /session", srv.startSession)
	http.HandleFunc("GET /cart", srv.withSession(showCart))
	http.HandleFunc("POST /cart/{product}", srv.withSession(addToCart))
	http.HandleFunc("POST /checkout", srv.withSession(srv.checkOut))
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

func (s *server) showStock(w http.ResponseWriter, _ *http.Request) {
	s.stockMu.RLock()
	stock := maps.Clone(s.stock)
	s.stockMu.RUnlock()

	reply(w, stock)
}

func (s *server) startSession(w http.ResponseWriter, _ *http.Request) {
	id := rand.Text()
	s.sessionsMu.Lock()
	s.sessions[id] = &session{cart: map[string]int{}}
	s.sessionsMu.Unlock()

	http.SetCookie(w, &http.Cookie{Name: "session", Value: id, HttpOnly: true, SameSite: http.SameSiteLaxMode})
}

// withSession calls handle with the session that the request's cookie names, and sends the result.
func (s *server) withSession(handle func(*session, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var customer *session
		if cookie, err := r.Cookie("session"); err == nil {
			s.sessionsMu.RLock()
			customer = s.sessions[cookie.Value]
			s.sessionsMu.RUnlock()
		}
		if customer == nil {
			http.Error(w, "no session: POST /session first", http.StatusUnauthorized)
			return
		}

		result, err := handle(customer, r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		reply(w, result)
	}
}

func showCart(customer *session, _ *http.Request) (any, error) {
	customer.mu.RLock()
	defer customer.mu.RUnlock()
	return maps.Clone(customer.cart), nil
}

func addToCart(customer *session, r *http.Request) (any, error) {
	customer.mu.Lock()
	defer customer.mu.Unlock()
	customer.cart[r.PathValue("product")]++
	return maps.Clone(customer.cart), nil
}

// checkOut sells the whole cart or nothing. It makes all its changes before the first unlock, so that
// holds even if this copy is killed.
func (s *server) checkOut(customer *session, _ *http.Request) (any, error) {
	customer.mu.Lock()
	defer customer.mu.Unlock()
	if len(customer.cart) == 0 {
		return nil, errors.New("the cart is empty")
	}

	s.stockMu.Lock()
	defer s.stockMu.Unlock()
	for product, count := range customer.cart {
		if s.stock[product] < count {
			return nil, fmt.Errorf("%s: %d in stock", product, s.stock[product])
		}
	}

	for product, count := range customer.cart {
		s.stock[product] -= count
	}
	clear(customer.cart)
	s.orders++
	return map[string]int{"order": s.orders}, nil
}

func reply(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(value); err != nil {
		log.Print(err)
	}
}
