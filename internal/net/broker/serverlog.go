package broker

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	repeatInterval = 10 * time.Second // a message that repeats sooner is only counted
	maxRemembered  = 256              // distinct messages
)

// serverLogger passes the embedded server's warnings and errors to slog, and drops its routine
// messages. It also detects failures that the server reports only in its log.
type serverLogger struct {
	log          *slog.Logger
	fatal        chan error    // buffer of 1: only the first error is reported
	suspicions   chan struct{} // buffer of 1: one verification answers all
	storeFailed  atomic.Bool   // a store could not be written
	limitReached atomic.Bool   // the store has reached the server's limit
	onTwin       func()        // ServerConfig.OnTwin; may be nil
	hasAdmission bool          // an admission logs refusals, with their reasons

	mu     sync.Mutex
	recent map[string]loggedMessage // by messageKey
}

// loggedMessage records when a message was last logged.
type loggedMessage struct {
	at      time.Time
	repeats int // suppressed since then
}

func newServerLogger(l *slog.Logger, onTwin func()) *serverLogger {
	return &serverLogger{log: l, fatal: make(chan error, 1), suspicions: make(chan struct{}, 1), onTwin: onTwin, recent: map[string]loggedMessage{}}
}

// routeRightAdvice is for both sides of a route that a server with a Policy has refused.
const routeRightAdvice = "hubs admit each other by the same Token (DISTGEAR_TOKEN) or, without one, by the rights file: " +
	"give the hubs' certificate `may: hub` in the file of every hub"

// adviceFor returns what the user can do about a message of the pinned server version, or "".
func adviceFor(msg string) string {
	switch {
	case strings.Contains(msg, "duplicate name"):
		return "another hub has this hub's name: give each of the three a Name (--name) of its own"
	case strings.Contains(msg, "does not look like a TLS handshake"), strings.Contains(msg, "Router parser ERROR"):
		return "if only one side has TLS, set TLS (DISTGEAR_TLS) on all hubs and nodes"
	case strings.Contains(msg, "authentication error"):
		return "the client has another token: set Token (DISTGEAR_TOKEN) to the same value on all hubs and nodes"
	case strings.Contains(msg, "Authorization Violation"):
		return "the other hub has another token: set Token (DISTGEAR_TOKEN) to the same value on all hubs and nodes"
	case strings.Contains(msg, "resource limits exceeded for server"):
		return "free space on the disk: at most three quarters of what is free are used"
	}
	return ""
}

// messageKey strips the parts of a message that vary between repeats: the number of a connection or
// attempt, and the client's port.
func messageKey(msg string) string {
	if a, rest, ok := strings.Cut(msg, "(attempt "); ok {
		_, b, _ := strings.Cut(rest, ")")
		msg = a + b
	}

	client, rest, ok := strings.Cut(msg, " - ")
	number, text, also := strings.Cut(rest, " - ")
	if !ok || !also || !strings.Contains(number, "id:") {
		return msg
	}
	if host, _, err := net.SplitHostPort(client); err == nil {
		client = host
	}
	return client + " " + text
}

// logThrottled logs a message at most once per repeatInterval, with the count of suppressed repeats.
func (l *serverLogger) logThrottled(log func(string, ...any), msg string) {
	key, now := messageKey(msg), time.Now()
	l.mu.Lock()
	s, known := l.recent[key]
	if known && now.Sub(s.at) < repeatInterval {
		s.repeats++
		l.recent[key] = s
		l.mu.Unlock()
		return
	}
	if !known && len(l.recent) >= maxRemembered {
		clear(l.recent)
	}
	l.recent[key] = loggedMessage{at: now}
	l.mu.Unlock()

	if strings.Contains(msg, "checksum") || strings.Contains(msg, "corrupt") {
		select {
		case l.suspicions <- struct{}{}:
		default:
		}
	}

	var attrs []any
	if s.repeats > 0 {
		attrs = append(attrs, "again", s.repeats)
	}
	do := adviceFor(msg)
	if l.hasAdmission && strings.Contains(msg, "Authorization Violation") {
		do = routeRightAdvice
	}
	if do != "" {
		attrs = append(attrs, "do", do)
	}
	log(msg, attrs...)
}

func (l *serverLogger) Noticef(string, ...any) {}
func (l *serverLogger) Debugf(string, ...any)  {}
func (l *serverLogger) Tracef(string, ...any)  {}

func (l *serverLogger) Warnf(format string, v ...any) {
	if strings.Contains(format, "solicited routes will not be verified") { // certs.Set.Peer verifies them
		return
	}
	l.logThrottled(l.log.Warn, fmt.Sprintf(format, v...))
}

func (l *serverLogger) Errorf(format string, v ...any) {
	msg := fmt.Sprintf(format, v...)
	switch { // texts of the pinned version; package hub tests them with full disks and duplicate names
	case strings.Contains(msg, "write error") || strings.Contains(msg, "failed to store") || strings.Contains(msg, "will be DISABLED"):
		l.storeFailed.Store(true)
	case strings.Contains(msg, "resource limits exceeded for server"):
		l.limitReached.Store(true)
	case strings.Contains(msg, "duplicate name") && l.onTwin != nil:
		l.onTwin()
	case strings.Contains(msg, "authentication error") && l.hasAdmission:
		return
	}
	l.logThrottled(l.log.Error, msg)
}

func (l *serverLogger) Fatalf(format string, v ...any) {
	select {
	case l.fatal <- fmt.Errorf(format, v...):
	default:
	}
}
