package executor

import (
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/charmbracelet/x/term"
)

// Bar makes [Map] show its progress on standard error: the number of results, results per second
// and the remaining time. It shows nothing unless standard error is a terminal. The loop should
// not print to the same terminal meanwhile. The zero value is ready to use.
type Bar struct {
	Name  string // label in front of the bar; empty means the action's name
	Total int    // number of inputs; zero means unknown, which omits the bar and the remaining time
}

func (b Bar) set(o *options) {
	o.faultIf(b.Total < 0, "Bar: Total %d is negative", b.Total)
	o.faultIf(strings.ContainsFunc(b.Name, func(r rune) bool { return r < ' ' || r == 0x7f }), "Bar: Name %.20q has control characters", b.Name)
	o.bar, o.mapOnly = &b, true
}

const (
	redrawInterval = 100 * time.Millisecond
	rateWindow     = 3 * time.Second // time constant of the rate's moving average
)

// meter draws a Bar on its own goroutine. On a nil meter, add and stop do nothing.
type meter struct {
	Bar

	out     io.Writer
	width   func() int // of the terminal, in columns
	done    atomic.Int64
	quit    chan struct{}
	drawing sync.WaitGroup

	// Only the drawing goroutine uses these fields.
	began, lastSample time.Time
	lastDone          int64   // the value of done at lastSample
	speed             float64 // moving average of results per second, starting from 0
}

// show starts drawing b. It returns nil if b is nil or standard error is not a terminal.
func (b *Bar) show(action string) *meter {
	fd := os.Stderr.Fd()
	if b == nil || !term.IsTerminal(fd) || os.Getenv("TERM") == "dumb" {
		return nil
	}

	m := &meter{Bar: *b, out: os.Stderr, width: func() int {
		w, _, err := term.GetSize(fd)
		if err != nil || w <= 0 { // some terminals report 0
			return 80
		}
		return w
	}}
	if m.Name == "" {
		m.Name = action
	}

	m.start()
	return m
}

func (m *meter) start() {
	m.quit = make(chan struct{})
	m.began = time.Now()
	m.lastSample = m.began
	m.drawing.Go(m.draw)
}

// add counts a result.
func (m *meter) add() {
	if m != nil {
		m.done.Add(1)
	}
}

// stop ends the drawing and leaves a summary on the terminal.
func (m *meter) stop() {
	if m != nil {
		close(m.quit)
		m.drawing.Wait()
	}
}

func (m *meter) draw() {
	tick := time.NewTicker(redrawInterval)
	defer tick.Stop()

	for {
		select {
		case now := <-tick.C:
			// One column stays free: some terminals go to the next line when the last one is used.
			_, _ = fmt.Fprintf(m.out, "\r%s\x1b[K", m.line(now, m.width()-1))
		case <-m.quit:
			_, _ = fmt.Fprintf(m.out, "\r%s\x1b[K\n", m.summary(time.Now()))
			return
		}
	}
}

// updateRate adds the results since its last call to the average, and returns results per second.
func (m *meter) updateRate(now time.Time) float64 {
	done, since := m.done.Load(), now.Sub(m.lastSample).Seconds()
	if since > 0 {
		m.speed += (float64(done-m.lastDone)/since - m.speed) * (1 - math.Exp(-since/rateWindow.Seconds()))
		m.lastDone, m.lastSample = done, now
	}

	elapsed := now.Sub(m.began).Seconds()
	if elapsed <= 0 {
		return 0
	}
	return m.speed / (1 - math.Exp(-elapsed/rateWindow.Seconds())) // corrects for the start from 0
}

// line formats the progress in at most width columns, provided the name has no wide characters.
func (m *meter) line(now time.Time, width int) string {
	done, rate := m.done.Load(), m.updateRate(now)
	if m.Total == 0 {
		return fmt.Sprintf("%s %d  %.3g/s", m.Name, done, rate)
	}

	left := "?"
	if missing := max(int64(m.Total)-done, 0); missing == 0 {
		left = "0s"
	} else if s := float64(missing) / rate; s < (1000 * time.Hour).Seconds() { // infinite if no results arrive
		left = time.Duration(s * float64(time.Second)).Round(time.Second).String()
	}

	text := fmt.Sprintf("%d/%d  %.3g/s  %s left", done, m.Total, rate, left)
	barWidth := min(width-len(m.Name)-len(text)-len(" [] "), 40)
	if barWidth < 5 {
		return truncate(m.Name+" "+text, width)
	}
	full := int(min(done*int64(barWidth)/int64(m.Total), int64(barWidth)))
	return fmt.Sprintf("%s [%s%s] %s", m.Name, strings.Repeat("#", full), strings.Repeat("-", barWidth-full), text)
}

// summary formats the final line.
func (m *meter) summary(now time.Time) string {
	done, took := m.done.Load(), now.Sub(m.began)
	of := ""
	if m.Total > 0 && done < int64(m.Total) {
		of = fmt.Sprintf(" of %d", m.Total)
	}
	return fmt.Sprintf("%s %d%s in %v, %.3g/s", m.Name, done, of, took.Round(10*time.Millisecond), float64(done)/max(took.Seconds(), 1e-9))
}

// truncate shortens s to at most width runes.
func truncate(s string, width int) string {
	if rs := []rune(s); len(rs) > width {
		return string(rs[:max(width, 0)])
	}
	return s
}
