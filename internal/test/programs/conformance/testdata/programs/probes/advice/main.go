// The program plays the scene that its argument names. In each, a goroutine does what is right only at home, or
// only with a setting.
package main

import "os"

// rounds is enough for a goroutine to come to a member, if all are spread.
const rounds = 3

var (
	home    = os.Getpid()
	started = make(chan bool) // a goroutine that has sent on it cannot start again at home
	results = make(chan string)
)

func main() {
	for round := range rounds {
		switch os.Args[1] {
		case "mapped":
			mapped()
		case "scratch":
			scratch()
		case "child":
			child()
		case "replace":
			replace(round == rounds-1)
		case "timer":
			timer()
		case "repeated":
			repeated()
		}
		<-started
		os.Stdout.WriteString(<-results)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
