package servers

// This file lists the calls of the standard library that split a critical section. It follows the rule of a running
// copy, in copies/sections.go: what the library does for its own ends, as when it reads a request, splits none.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// passesOn reports whether a call may give the program's data, or a signal, to another goroutine or to a socket.
func (s *server) passesOn(call *ast.CallExpr) bool {
	if slices.Contains([]string{"context.CancelFunc", "context.CancelCauseFunc"}, typeName(s.TypeOf(call.Fun))) {
		return true
	}

	name := s.CalleeName(call)
	if source.HasPrefix(name, "fmt.Fprint", "io.WriteString", "io.Copy", "encoding/binary.Write", "encoding/json.NewEncoder", "encoding/gob.NewEncoder",
		"encoding/xml.NewEncoder", "text/template.(*Template).Execute", "html/template.(*Template).Execute", "bytes.(*Buffer).WriteTo") {
		return len(call.Args) > 0 && isOutlet(s.TypeOf(call.Args[0]))
	}

	return s.IsCall(call, source.GroupDone, "net/http.Head", "net/http.ResponseWriter.Write") || source.HasPrefix(name, "iter.Pull", "io.(*PipeWriter).",
		"net.Conn.Write", "net.PacketConn.Write", "net.(*conn).Write", "net.(*UDPConn).Write", "net.(*UnixConn).Write",
		"crypto/tls.Dial", "crypto/tls.(*Dialer).", "crypto/tls.(*Conn).Write", "crypto/tls.(*Conn).Handshake",
		"net/http.Flusher.", "net/http.(*ResponseController).Flush", "net/http.ServeContent", "net/http.ServeFile",
		"net/http.Get", "net/http.Post", "net/http.(*Client).", "net/http.RoundTripper.", "net/http.(*Transport).RoundTrip",
		"net/rpc.(*Client).", "net/smtp.SendMail", "net/smtp.(*Client).", "log/syslog.(*Writer).",
		"os/exec.(*Cmd).Run", "os/exec.(*Cmd).Start",
		"database/sql.(*DB).Exec", "database/sql.(*DB).Query", "database/sql.(*DB).Begin", "database/sql.(*DB).Ping",
		"database/sql.(*DB).Prepare", "database/sql.(*Tx).", "database/sql.(*Stmt).", "database/sql.(*Conn).",
	)
}

// isOutlet reports whether a writer of that type leads to a socket or to another goroutine. An answer stays in
// its buffer while it is short, but the source does not tell its length.
func isOutlet(writer types.Type) bool {
	return source.HasPrefix(typeName(writer), "net.", "crypto/tls.Conn", "net/http.ResponseWriter", "io.PipeWriter")
}

// releasesSubject reports whether a method unlocks or signals its receiver, without being an Unlock.
func releasesSubject(name string) bool {
	return source.HasPrefix(name, "sync.(*Cond).Signal", "sync.(*Cond).Broadcast", "sync.(*WaitGroup).Add", "html/template.(*Template).Execute")
}
