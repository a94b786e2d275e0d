package broker

import (
	"log/slog"
	"testing"
)

// openMarkedLog returns a function that appends a record to a log on disk, and the directory of that log.
func openMarkedLog(b *testing.B, marked bool) (add func(record []byte), dir string) {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	cfg := ServerConfig{Tier: Sync, Dir: b.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	if marked {
		marks, err := OpenMarks(cfg.Dir, verifiedLog.Name, false)
		check(err)
		b.Cleanup(marks.Close)
		cfg.Marks = marks
	}
	s, err := StartServer(cfg)
	check(err)
	b.Cleanup(s.Close)
	conn, err := Dial(b.Context(), ConnConfig{Server: s, Logger: cfg.Logger})
	check(err)
	b.Cleanup(conn.Close)
	log, err := OpenLog(b.Context(), conn, verifiedLog)
	check(err)
	s.Mark()

	return func(record []byte) {
		_, err := log.js.Publish(b.Context(), verifiedLog.Subject, record)
		check(err)
	}, cfg.Dir
}

// BenchmarkMarks shows what the marks add to each synced append.
func BenchmarkMarks(b *testing.B) {
	for name, marked := range map[string]bool{"with": true, "without": false} {
		b.Run(name, func(b *testing.B) {
			add, _ := openMarkedLog(b, marked)
			for record := make([]byte, 200); b.Loop(); {
				add(record)
			}
		})
	}
}

// BenchmarkVerify shows what the verification adds to a start, with the files in the system's cache.
func BenchmarkVerify(b *testing.B) {
	const records, size = 2048, 32 << 10
	add, dir := openMarkedLog(b, true)
	for range records {
		add(make([]byte, size))
	}

	b.SetBytes(records * size)
	for b.Loop() {
		if err := verificationOf(dir).Verify(); err != nil {
			b.Fatal(err)
		}
	}
}
