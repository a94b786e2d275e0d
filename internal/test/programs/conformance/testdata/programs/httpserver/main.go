// A handler hands requests to a worker; the callers share one client.
package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"corpus/internal/steps"
)

func main() {
	questions, answers := make(chan string), make(chan string)
	go func() {
		for q := range questions {
			answers <- strings.ToUpper(q)
		}
	}()
	http.HandleFunc("/{word}", func(w http.ResponseWriter, r *http.Request) {
		questions <- r.PathValue("word")
		io.WriteString(w, <-answers)
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	go http.Serve(listener, nil)

	client, address := &http.Client{Timeout: time.Hour}, listener.Addr().String()
	var bodies [4][]byte
	steps.Together(4, func(i int) {
		response, err := client.Get(fmt.Sprintf("http://%s/word%d", address, i))
		if err != nil {
			panic(err)
		}
		defer response.Body.Close()
		bodies[i], _ = io.ReadAll(response.Body)
	})
	fmt.Printf("%s\n", bodies)
}
