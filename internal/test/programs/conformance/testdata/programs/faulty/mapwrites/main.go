// Main and a worker change one map without synchronisation, until that ends the program.
package main

import "os"

func worker(numbers map[string]int, turns chan bool) {
	for range turns {
		if os.Args[1] == "clear" {
			clear(numbers)
		} else {
			numbers["worker"]++
		}
	}
}

func main() {
	numbers, turns := map[string]int{"first": 0}, make(chan bool)
	go worker(numbers, turns)
	for range 1000 {
		turns <- true
		numbers["main"]++
	}
}
