// Package resources has the one table of the types that belong to a process: sockets, timers, child
// processes and the like. The woven runtime, package spine and `distgear check` each read their own
// column of it, so a new type is one new row, and a difference between them shows in that row.
//
//	if anchor := resources.OfType("os.Process").Anchor; anchor != "" { ... }
//
// The package imports nothing, because it is also compiled into woven programs, below package sync.
package resources

// A Row says what each user of the table makes of a type. A zero field means nothing special.
type Row struct {
	// Anchor says what the type is, if a goroutine that reaches it stays in its process. An Immovable
	// object is not even copied to other processes.
	Anchor    string
	Immovable bool

	// Client is set if only the home of a run has the private fields of the type, and members call its methods there.
	Client bool

	// Finding says what the type is, if `distgear check` reports it. The check sees the declared types of
	// the source, such as net.Conn, where the runtime sees the object behind them, net.netFD.
	Finding string

	// Field says what the type means as a field of a server's root.
	Field Field

	// Service says what the type is, if each copy of a server needs its own, so that a copy warns when it stores one.
	Service string

	// NoSettings is set if a value holds no settings, so that copies of a server do not compare it.
	NoSettings bool

	// Resident is set if a value is tied to structures of Go's runtime, so that a paged map cannot evict
	// it. The same holds for every type with an Anchor, and for every Client.
	Resident bool
}

// Field is the column of package spine. A struct of the standard library without an entry is a resource,
// which each copy has for itself.
type Field uint8

// The entries.
const (
	// Value is plain data or a lock, which the copies share.
	Value Field = iota + 1

	// Key is a key or certificate that the copies share, and that yet shows that the struct around it is
	// a client or a server.
	Key

	// Handler works in one process only, and so does any collection of handlers.
	Handler
)

// The findings that callers tell apart.
const (
	Socket = "a socket"
	Timer  = "a timer"
	Ticker = "a ticker"
	Pool   = "a pool of connections"
)

const (
	logger      = "a logger"
	mapIterator = "an iterator over a map"
	ofRuntime   = "a part of Go's runtime"
)

// allTypes follows the path of a package in the name of a row for all its types.
const allTypes = ".*"

// table is a slice, because the runtime may read it before any package is initialised.
var table = []struct {
	name string
	Row
}{
	// Sockets, and what keeps them.
	{"net.netFD", Row{Anchor: Socket, NoSettings: true}},
	{"net.Conn", Row{Finding: Socket}},
	{"net.PacketConn", Row{Finding: Socket}},
	{"net.Listener", Row{Finding: Socket, Field: Handler}},
	{"net.TCPConn", Row{Finding: Socket, Field: Handler}},
	{"net.UDPConn", Row{Finding: Socket}},
	{"net.UnixConn", Row{Finding: Socket}},
	{"net.IPConn", Row{Finding: Socket}},
	{"net.TCPListener", Row{Finding: Socket}},
	{"net.UnixListener", Row{Finding: Socket}},
	{"crypto/tls.Conn", Row{Finding: Socket}},
	{"net/http.ResponseWriter", Row{Finding: Socket, Field: Handler}},
	{"net/http/httptest.Server", Row{Finding: Socket}},

	// Clients, and the objects behind which their connections lie.
	{"net/http.Transport", Row{Client: true, Finding: Pool, Service: "an http.Transport", NoSettings: true}},
	{"net/http.dgSource", Row{Client: true}},
	{"net/http/internal/http2.clientConnPool", Row{Client: true}},
	{"database/sql.DB", Row{Client: true, Finding: Pool, Service: "an sql.DB", Field: Handler, NoSettings: true}},
	{"database/sql.Conn", Row{Client: true}},
	{"database/sql.Tx", Row{Client: true}},
	{"database/sql.Stmt", Row{Client: true, Field: Handler}},
	{"database/sql.Rows", Row{Client: true}},
	{"database/sql.dgSource", Row{Client: true}},
	{"database/sql.dgResult", Row{Client: true}},
	{"database/sql.driverConn", Row{Anchor: "a connection of an sql.DB, as the result of an Exec at home has"}},

	// Files and processes. An os.File is no anchor, because members can use a regular file.
	{"os.File", Row{Field: Handler}},
	{"os.root", Row{Anchor: "an os.Root", Immovable: true}},
	{"os.Root", Row{Finding: "an os.Root"}},
	{"os.Process", Row{Anchor: "a child process", Immovable: true, Finding: "a child process"}},

	// The parts of loggers that have their locks.
	{"log.Logger", Row{Service: logger}},
	{"log/slog.commonHandler", Row{Service: logger}},
	{"go.uber.org/zap/zapcore.lockedWriteSyncer", Row{Service: logger}},
	{"github.com/sirupsen/logrus.Logger", Row{Service: logger}},

	// Structures of Go's runtime.
	{"time.Timer", Row{Finding: Timer, NoSettings: true}},
	{"time.Ticker", Row{Finding: Ticker, NoSettings: true}},
	{"weak.Pointer", Row{Finding: "a weak pointer"}},
	{"runtime.coro", Row{Anchor: "an iterator of iter.Pull", Immovable: true}},
	{"reflect.MapIter", Row{Anchor: mapIterator, Immovable: true}},
	{"internal/runtime/maps.Iter", Row{Anchor: mapIterator, Immovable: true, Resident: true}},
	{"runtime.g", Row{Anchor: ofRuntime, Immovable: true}},
	{"runtime.m", Row{Anchor: ofRuntime, Immovable: true}},
	{"runtime.synctestBubble", Row{Anchor: ofRuntime, Immovable: true}},
	{"runtime.pinner", Row{Anchor: ofRuntime, Immovable: true}},
	{"runtime.timeTimer", Row{Resident: true}},
	{"runtime.hchan", Row{Resident: true}},
	{"sync.Pool", Row{Resident: true}},

	// What serves requests.
	{"io.Writer", Row{Field: Handler}},
	{"io.Closer", Row{Field: Handler}},
	{"net/http.Handler", Row{Field: Handler}},
	{"net/http.Server", Row{Field: Handler}},
	{"html/template.Template", Row{Field: Handler}},
	{"text/template.Template", Row{Field: Handler}},

	// Values. A sync.Once is none, since in a server it mostly starts or stops something.
	{"sync.Mutex", Row{Field: Value}},
	{"sync.RWMutex", Row{Field: Value}},
	{"sync.Cond", Row{Field: Value}},
	{"sync.Map", Row{Field: Value}},
	{"time.Time", Row{Field: Value}},
	{"bytes.Buffer", Row{Field: Value}},
	{"strings.Builder", Row{Field: Value}},
	{"hash/maphash.Seed", Row{Field: Value}},
	{"crypto/x509.Certificate", Row{Field: Value}},
	{"sync/atomic.*", Row{Field: Value}},
	{"container/list.*", Row{Field: Value}},
	{"container/ring.*", Row{Field: Value}},
	{"math/big.*", Row{Field: Value}},
	{"net/netip.*", Row{Field: Value}},
	{"crypto/rsa.*", Row{Field: Value}},
	{"crypto/ecdsa.*", Row{Field: Value}},

	// Keys. A tls.Certificate is none: it mostly comes from a file that is renewed, or that names one host.
	{"crypto/x509.CertificateRequest", Row{Field: Key}},
	{"crypto/x509.RevocationList", Row{Field: Key}},
	{"crypto/ecdh.*", Row{Field: Key}},
	{"crypto/dsa.*", Row{Field: Key}},
	{"crypto/mlkem.*", Row{Field: Key}},
	{"crypto/mldsa.*", Row{Field: Key}},

	// Ciphers that are their keys, and never change. The structs are what the two interfaces hold.
	{"crypto/cipher.AEAD", Row{Field: Key}},
	{"crypto/cipher.Block", Row{Field: Key}},
	{"crypto/cipher.gcmWithRandomNonce", Row{Field: Key}},
	{"crypto/cipher.gcmFallback", Row{Field: Key}},
	{"crypto/des.*", Row{Field: Key}},
	{"crypto/internal/fips140/aes.Block", Row{Field: Key}},
	{"crypto/internal/fips140/aes/gcm.GCM", Row{Field: Key}},

	// These packages hold locks, resources and the state of random generators.
	{"sync.*", Row{NoSettings: true}},
	{"internal/sync.*", Row{NoSettings: true}},
	{"runtime.*", Row{NoSettings: true}},
	{"internal/distgear/member.*", Row{NoSettings: true}},
	{"internal/distgear/copies.*", Row{NoSettings: true}},
	{"internal/distgear/paging.*", Row{NoSettings: true}},
	{"os.*", Row{NoSettings: true}},
	{"internal/poll.*", Row{NoSettings: true}},
	{"context.*", Row{NoSettings: true}},
	{"reflect.*", Row{NoSettings: true}},
	{"internal/abi.*", Row{NoSettings: true}},
	{"weak.*", Row{NoSettings: true}},
	{"log.*", Row{NoSettings: true}},
	{"log/slog.*", Row{NoSettings: true}},
	{"hash/maphash.*", Row{NoSettings: true}},
	{"math/rand.*", Row{NoSettings: true}},
	{"math/rand/v2.*", Row{NoSettings: true}},
}

// OfType returns the row of a type, whose name is like "net/http.Transport" and has no type arguments.
// It does not include what OfPackage returns.
func OfType(name string) Row {
	for i := range table {
		if table[i].name == name {
			return table[i].Row
		}
	}
	return Row{}
}

// OfPackage returns the row for all structs of a package. Only Field and NoSettings may be set in it.
func OfPackage(path string) Row { return OfType(path + allTypes) }
