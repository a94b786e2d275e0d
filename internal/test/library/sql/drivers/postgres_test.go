package drivers

import (
	"crypto/rand"
	"database/sql"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// eachPostgres runs body for each way to reach PostgreSQL. Unlike eachDriver it gives body a whole database, with
// its own schemas and statistics.
func eachPostgres(t *testing.T, body func(t *testing.T, d *database)) {
	t.Parallel()
	if os.Getenv("TEST_POSTGRES") == "" {
		t.Skip("it needs PostgreSQL; run it with: make check STEPS=postgres")
	}
	server := reach(t, pq, os.Getenv("TEST_POSTGRES"))

	for _, driver := range []string{pgxSQL, nativePgx, pq} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			name := randomName()
			server.exec(t, "CREATE DATABASE "+name)
			t.Cleanup(func() { _, _ = server.db.Exec("DROP DATABASE " + name + " WITH (FORCE)") }) // it only frees the disk

			address, err := url.Parse(server.address)
			check(t, err)
			address.Path = "/" + name
			body(t, reach(t, driver, address.String()))
		})
	}
}

func randomName() string { return "test_" + strings.ToLower(rand.Text()) }

// reach returns connections that are closed at the end of the test.
func reach(t *testing.T, driver, address string) *database {
	t.Helper()
	d, err := connect(driver, address)
	check(t, err)
	t.Cleanup(d.close)
	return d
}

// with returns further connections to the database, whose address has other parameters: a name, a value, and so on.
func (d *database) with(t *testing.T, parameters ...string) *database {
	t.Helper()
	address, err := url.Parse(d.address)
	check(t, err)
	values := address.Query()
	for i := 0; i < len(parameters); i += 2 {
		values.Set(parameters[i], parameters[i+1])
	}
	address.RawQuery = strings.ReplaceAll(values.Encode(), "+", "%20")
	return reach(t, d.driver, address.String())
}

// value returns the result of a query as text.
func (d *database) value(t *testing.T, query string) (text string) {
	t.Helper()
	check(t, d.db.QueryRowContext(t.Context(), query).Scan(&text))
	return text
}

// newRole creates a role that may log in, and returns its name.
func (d *database) newRole(t *testing.T) string {
	t.Helper()
	name := randomName()
	d.exec(t, "CREATE ROLE "+name+" LOGIN")
	return name
}

// indexEntries returns how many entries of the table's index all sessions have read. The sessions that have the
// application_name "counted" must each end after one use: only then do they report their statistics immediately.
func (d *database) indexEntries(t *testing.T) (entries int) {
	t.Helper()
	now := d.value(t, "SELECT clock_timestamp()::text")
	testkit.Eventually(t, "the earlier sessions have ended", func() bool {
		return d.value(t, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'counted' AND backend_start < '"+now+"'") == "0"
	})
	check(t, d.db.QueryRowContext(t.Context(), "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE relname = 'distgear_outbox'").Scan(&entries))
	return entries
}

// fillPool leaves so many idle connections in the pool.
func (d *database) fillPool(t *testing.T, count int) {
	t.Helper()
	if count > 0 {
		c, err := d.db.Conn(t.Context())
		check(t, err)
		defer c.Close()
		d.fillPool(t, count-1)
	}
}

// A relay leads to the test's server. After silence its old connections carry nothing, and new ones work, as when a
// primary hangs and its address passes to another.
type relay struct {
	era   atomic.Int64
	ended chan struct{}
}

// relayed returns further connections to the database, through a relay.
func (d *database) relayed(t *testing.T) (*database, *relay) {
	t.Helper()
	address, err := url.Parse(d.address)
	check(t, err)
	network, server := "tcp", address.Host
	if host := address.Query().Get("host"); host != "" {
		network, server = "unix", filepath.Join(host, ".s.PGSQL."+address.Query().Get("port"))
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	r := &relay{ended: make(chan struct{})}
	var carriers sync.WaitGroup
	carriers.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			backend, err := net.Dial(network, server)
			if err != nil {
				client.Close()
				continue
			}

			era := r.era.Load()
			carriers.Go(func() { r.carry(client, backend, era) })
			carriers.Go(func() { r.carry(backend, client, era) })
			carriers.Go(func() { <-r.ended; client.Close(); backend.Close() })
		}
	})

	host, port, _ := net.SplitHostPort(listener.Addr().String())
	through := d.with(t, "host", host, "port", port)
	through.db.SetMaxOpenConns(3) // each silent connection costs the test seconds
	t.Cleanup(func() {            // before the pool is closed, which may wait for its connections
		listener.Close()
		close(r.ended)
		carriers.Wait()
	})
	return through, r
}

func (r *relay) silence() { r.era.Add(1) }

func (r *relay) carry(to io.WriteCloser, from io.Reader, era int64) {
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		if r.era.Load() != era {
			return
		}
		if _, failed := to.Write(buffer[:n]); err != nil || failed != nil {
			to.Close()
			return
		}
	}
}

// openSnapshot keeps a snapshot open until the test ends, as pg_dump does.
func (d *database) openSnapshot(t *testing.T) {
	t.Helper()
	tx, err := d.db.BeginTx(t.Context(), &sql.TxOptions{Isolation: sql.LevelRepeatableRead})
	check(t, err)
	t.Cleanup(func() { _ = tx.Rollback() }) // the end of the context may have been faster
	check(t, errorOf(tx.ExecContext(t.Context(), "SELECT txid_current()")))
}
