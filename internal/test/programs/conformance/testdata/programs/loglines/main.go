// Goroutines log through loggers with one mutex. Lines stay whole and in order, and the mutex still excludes its other users.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync"

	"corpus/internal/steps"
)

const workers, linesEach = 4, 12

// A locked is a writer with a mutex, as loggers of other packages have.
type locked struct {
	sync.Mutex
	out io.Writer
}

func (l *locked) Write(line []byte) (int, error) {
	l.Lock()
	n, err := l.out.Write(line)
	l.Unlock()
	return n, err
}

// writePair lets no line come between its two.
func (l *locked) writePair() {
	l.Lock()
	defer l.Unlock()
	io.WriteString(l.out, "first\n")
	io.WriteString(l.out, "second\n")
}

// A plainWrapper leaves Write to its field, and a shouter does not.
type (
	plainWrapper struct{ io.Writer }
	shouter      struct{ io.Writer }
)

func (s shouter) Write(line []byte) (int, error) { return s.Writer.Write(bytes.ToUpper(line)) }

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// inTurn has the goroutines of several processes log one line each.
func inTurn(logLine func(n int)) {
	for n := range 4 {
		steps.InTurn(func() { logLine(n) })
	}
}

// logTogether has all workers log their lines at once. The first also calls meanwhile after each.
func logTogether(logger *log.Logger, meanwhile func(line int)) {
	steps.Together(workers, func(worker int) {
		for line := range linesEach {
			if logger.Println(worker, line); worker == 0 {
				meanwhile(line)
			}
		}
	})
}

// check prints how many lines a text has of the workers, or what is out of place.
func check(name, text string) {
	var next [workers]int
	for line := range strings.Lines(strings.ReplaceAll(text, "first\nsecond\n", "")) {
		var worker, number int
		if _, err := fmt.Sscanf(line, "%d %d\n", &worker, &number); err != nil || number != next[worker] {
			fmt.Printf("%s has %q out of place\n", name, line)
			return
		}
		next[worker]++
	}
	fmt.Println(name, next)
}

func create(name string) *os.File {
	f, err := os.Create(name)
	if err != nil {
		panic(err)
	}
	return f
}

func read(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

func main() {
	log.SetFlags(0)
	log.SetOutput(os.Stdout)
	inTurn(func(n int) { log.Println("log", n) })
	inTurn(func(n int) { slog.Info("slog by log", "n", n) })

	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{ReplaceAttr: withoutTime})))
	inTurn(func(n int) { slog.Info("slog", "n", n) })
	inTurn(func(n int) { log.Println("log by slog", n) })

	for _, w := range []*locked{{out: plainWrapper{os.Stdout}}, {out: plainWrapper{shouter{os.Stdout}}}} {
		inTurn(func(n int) { fmt.Println(fmt.Fprintln(w, "wrapped", n)) })
	}

	var buffer bytes.Buffer
	logTogether(log.New(&buffer, "", 0), func(int) {})
	check("buffer", buffer.String())

	pairs := &locked{out: create("pairs")}
	logTogether(log.New(pairs, "", 0), func(int) { pairs.writePair() })
	check("pairs", read("pairs"))

	// Once SetOutput has returned, no line is on its way to the earlier file.
	before, after := create("before"), create("after")
	rotating := log.New(before, "", 0)
	logTogether(rotating, func(line int) {
		if line == linesEach/2 {
			rotating.SetOutput(after)
			before.Close()
		}
	})
	check("rotated", read("before")+read("after"))

	after.Close()
	inTurn(func(int) { fmt.Println(rotating.Output(1, "too late")) })
}
