// Command redisshop is the sessions and carts of examples/unchanged/shop, kept in Redis. Each request costs one
// round trip on a pooled connection, and takes no lock.
//
//	redisshop ADDRESS ADDRESS-OF-REDIS [replicated]
//
// With "replicated", a write also waits until a replica has synced it, which needs Redis 7.2.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// A session is a hash from products to counts. Redis has no empty hashes, so each also has this field.
const marker = ""

const addToCart = `
if redis.call('EXISTS', KEYS[1]) == 0 then return {} end
redis.call('HINCRBY', KEYS[1], ARGV[1], 1)
return redis.call('HGETALL', KEYS[1])`

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: redisshop ADDRESS ADDRESS-OF-REDIS [replicated]")
	}
	store := redis.NewClient(&redis.Options{Addr: os.Args[2], PoolSize: 64}) // no client waits for a connection
	add := redis.NewScript(addToCart)
	if err := add.Load(context.Background(), store).Err(); err != nil {
		log.Fatal(err)
	}
	replicated := len(os.Args) > 3

	http.HandleFunc("POST /session", func(w http.ResponseWriter, r *http.Request) {
		id := rand.Text()
		if err := store.HSet(r.Context(), id, marker, 0).Err(); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: "session", Value: id, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	})
	http.HandleFunc("GET /cart", withSession(func(id string, r *http.Request) ([]string, error) {
		fields, err := store.HGetAll(r.Context(), id).Result()
		pairs := make([]string, 0, 2*len(fields))
		for product, count := range fields {
			pairs = append(pairs, product, count)
		}
		return pairs, err
	}))
	http.HandleFunc("POST /cart/{product}", withSession(func(id string, r *http.Request) ([]string, error) {
		commands := store.Pipeline()
		cart := add.EvalSha(r.Context(), commands, []string{id}, r.PathValue("product"))
		if replicated {
			// A replica responds to the primary's first question before it syncs, and then reports nothing for
			// up to a second. WAIT uses up that response, so that WAITAOF asks again.
			commands.Do(r.Context(), "WAIT", 1, 0)
			commands.Do(r.Context(), "WAITAOF", 1, 1, 0) // on this server and one replica, without a timeout
		}
		if _, err := commands.Exec(r.Context()); err != nil {
			return nil, err
		}
		return cart.StringSlice()
	}))
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

// withSession calls handle with the session that the request's cookie names, and sends the cart that handle
// returns as products and counts in turn.
func withSession(handle func(id string, r *http.Request) ([]string, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var pairs []string
		if cookie, err := r.Cookie("session"); err == nil {
			if pairs, err = handle(cookie.Value, r); err != nil {
				http.Error(w, err.Error(), http.StatusBadGateway)
				return
			}
		}
		if len(pairs) == 0 {
			http.Error(w, "no session: POST /session first", http.StatusUnauthorized)
			return
		}

		cart := map[string]int{}
		for i := 0; i < len(pairs); i += 2 {
			if pairs[i] != marker {
				cart[pairs[i]], _ = strconv.Atoi(pairs[i+1]) // only HINCRBY writes it
			}
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(cart)
	}
}
