package demo

import (
	"io"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"charm.land/lipgloss/v2"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

// liveScreen draws the runs in progress at the bottom of a terminal. All other output scrolls
// away above them.
type liveScreen struct {
	program *tea.Program
	done    chan struct{} // closed when the terminal has been restored
	out     io.Writer
	ink     show.Ink
}

func newLiveScreen(in io.Reader, out io.Writer, ink show.Ink, interrupt func()) *liveScreen {
	if ink == nil {
		ink = show.Paint
	}

	l := &liveScreen{done: make(chan struct{}), out: out, ink: ink}
	l.program = tea.NewProgram(&liveModel{interrupt: interrupt, ink: ink}, tea.WithInput(in), tea.WithOutput(out), tea.WithoutSignalHandler())
	go func() { // close waits for this goroutine
		defer close(l.done)
		_, _ = l.program.Run() // if the terminal fails, the exit code still reports the result
	}()
	return l
}

type (
	recordMsg record.Run
	tickMsg   time.Time
)

// printLine prints permanent output, in the order of the calls. tea.Println as a command of the
// model would not keep that order.
func (l *liveScreen) printLine(text string) { l.program.Println(text) }

// update draws a run, or prints one that ended.
func (l *liveScreen) update(rec record.Run) {
	l.program.Send(recordMsg(rec))
	if rec.State.Final() {
		l.printLine("\n" + show.Tree(rec, time.Now(), l.ink) + "\n")
	}
}

func (l *liveScreen) member(m cluster.Member) { l.printLine(memberText(m, l.ink)) }
func (l *liveScreen) note(text string)        { l.printLine("● " + text) }
func (l *liveScreen) check(c Check)           { l.printLine(checkText(c, l.ink)) }

func (l *liveScreen) heading(phase int, title, what string) {
	l.printLine(headingText(phase, title, what, l.ink))
}

func (l *liveScreen) close(s Summary) {
	l.program.Quit()
	<-l.done // after an interrupt, the last trees stay on the terminal
	_, _ = lipgloss.Fprintln(l.out, summaryText(s, l.ink))
}

// liveModel is the tea.Model of a liveScreen. It holds the runs in progress.
type liveModel struct {
	interrupt func()
	ink       show.Ink
	runs      []record.Run
	now       time.Time
}

const frameInterval = 100 * time.Millisecond

func tick() tea.Cmd { return tea.Tick(frameInterval, func(t time.Time) tea.Msg { return tickMsg(t) }) }

// Init implements tea.Model.
func (l *liveModel) Init() tea.Cmd {
	l.now = time.Now()
	return tick()
}

// Update implements tea.Model.
func (l *liveModel) Update(m tea.Msg) (tea.Model, tea.Cmd) {
	switch m := m.(type) {
	case tickMsg:
		l.now = time.Time(m)
		return l, tick()
	case tea.KeyPressMsg:
		if s := m.String(); s == "ctrl+c" || s == "q" || s == "esc" {
			l.interrupt()
		}
	case recordMsg:
		l.updateRun(record.Run(m))
	}
	return l, nil
}

// updateRun stores the latest record of a run, or removes a run that has ended.
func (l *liveModel) updateRun(rec record.Run) {
	at := len(l.runs)
	for i, r := range l.runs {
		if r.ID == rec.ID {
			at = i
		}
	}

	if at == len(l.runs) {
		l.runs = append(l.runs, rec)
	}
	l.runs[at] = rec
	if rec.State.Final() {
		l.runs = append(l.runs[:at:at], l.runs[at+1:]...)
	}
}

// View implements tea.Model.
func (l *liveModel) View() tea.View {
	var b strings.Builder
	for _, r := range l.runs {
		b.WriteString("\n" + show.Tree(r, l.now, l.ink) + "\n")
	}
	return tea.NewView(b.String())
}
