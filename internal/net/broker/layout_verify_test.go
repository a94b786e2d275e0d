package broker

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// The tests in this file fail if a version of NATS changes its files, or the fields that a marker uses.

var verifiedLog = LogConfig{Name: "verified", Subject: "verified"}

func verificationOf(dir string) Verification {
	return Verification{Dir: dir, Log: verifiedLog, Marked: true, SnapshotAt: func([]byte) (uint64, bool) { return 0, false }}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fillMarked runs servers with marks, stores records and an object, and returns the directory of the
// first server after it has stopped.
func fillMarked(t *testing.T, count int) string {
	return withMarked(t, count, func([]*Server) {})
}

// withMarked is like fillMarked, and calls use before it stops the servers.
func withMarked(t *testing.T, count int, use func([]*Server)) string {
	routes, quiet := testkit.FreeAddrs(t, count), slog.New(slog.DiscardHandler)
	var servers []*Server
	var dirs []string
	for i := range count {
		cfg := ServerConfig{Listen: "127.0.0.1:0", Tier: Sync, Dir: t.TempDir(), Logger: quiet}
		if count > 1 {
			cfg.Cluster = &Cluster{Server: fmt.Sprint("h", i), Listen: routes[i], Routes: routes}
		}
		var err error
		cfg.Marks, err = OpenMarks(cfg.Dir, verifiedLog.Name, false)
		noError(t, err)
		defer cfg.Marks.Close() //nolint:revive // all run until the function returns
		s, err := StartServer(cfg)
		noError(t, err)
		defer s.Close() //nolint:revive // the same
		servers, dirs = append(servers, s), append(dirs, cfg.Dir)
	}

	conn, err := Dial(t.Context(), ConnConfig{Server: servers[0], Logger: quiet})
	noError(t, err)
	defer conn.Close()
	cfg := verifiedLog
	cfg.Replicas = count
	log, err := OpenLog(t.Context(), conn, cfg)
	noError(t, err)
	noError(t, conn.Objects(cfg.Name).Put(t.Context(), "object", []byte("content")))
	testkit.Eventually(t, "the first server has all records", func() bool {
		_, _ = log.js.Publish(t.Context(), cfg.Subject, []byte("record")) // it fails during an election
		_, records, _ := servers[0].OwnBounds(cfg.Name)
		_, parts, _ := servers[0].OwnBounds(ObjectStream(cfg.Name))
		return records >= 3 && parts >= 2
	})

	servers[0].Mark()
	if ends, _ := servers[0].Positions(); count > 1 && len(ends) != 3 {
		t.Errorf("the positions are %v, want those of three groups", ends)
	}
	use(servers)
	return dirs[0]
}

func TestFull_NeedsLeaders(t *testing.T) {
	testkit.Long(t, "it waits until a server misses its leaders")
	t.Parallel()
	withMarked(t, 3, func(servers []*Server) {
		s := servers[0]
		testkit.Eventually(t, "the first server is full", func() bool { return s.Full(verifiedLog.Name) })

		for _, other := range servers[1:] {
			other.nats.Shutdown()
		}
		testkit.Eventually(t, "no group has a leader", func() bool {
			for _, group := range raftGroups(s.nats) {
				if !group.Leaderless() {
					return false
				}
			}
			return true
		})
		if s.Full(verifiedLog.Name) {
			t.Error("a server without leaders is full")
		}
	})
}

// checkEachFile damages each file of a store in several ways, and expects Verify to find each.
func checkEachFile(t *testing.T, dir string, kinds ...string) {
	v := verificationOf(dir)
	noError(t, v.Verify())

	var seen []string
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		kind := entry.Name()
		switch {
		case path.Ext(kind) == blockExt:
			kind = blockExt
		case strings.HasPrefix(kind, "snap."):
			kind = "snap"
		case kind == indexFile:
			checkIndex(t, dir, name)
			return nil
		case kind == LockName, kind == "commit.idx": // NATS verifies the latter, and can do without
			return nil
		}
		seen = append(seen, kind)
		checkFile(t, v, name)
		return nil
	}))

	slices.Sort(seen)
	slices.Sort(kinds)
	if seen = slices.Compact(seen); !slices.Equal(seen, kinds) {
		t.Errorf("the store has the files %q, want %q", seen, kinds)
	}
}

func checkIndex(t *testing.T, dir, name string) {
	marks, _, err := readMarks(os.DirFS(dir))
	noError(t, err)
	index, err := fs.ReadFile(os.DirFS(dir), name)
	noError(t, err)

	store := path.Dir(path.Dir(name))
	if got, want := indexedLast(path.Base(store), index), marks[store].Last; got != want || want == 0 {
		t.Errorf("%s ends at %d, and its mark at %d", name, got, want)
	}
}

func checkFile(t *testing.T, v Verification, name string) {
	file := filepath.Join(v.Dir, filepath.FromSlash(name))
	intact, err := os.ReadFile(file)
	noError(t, err)
	defer func() { noError(t, os.WriteFile(file, intact, 0o600)) }()
	found := func(content []byte) bool {
		noError(t, os.WriteFile(file, content, 0o600))
		_, ok := errors.AsType[*Damage](v.Verify())
		return ok
	}

	// What a snapshot has replaced of a Raft log is not needed, nor what follows it in a replica.
	isBlock := path.Ext(name) == blockExt
	stored, err := ReadStored(v.Dir)
	noError(t, err)
	mayBeCut := isBlock && stored.Voters() > 0
	if !mayBeCut && !found(intact[:len(intact)/2]) {
		t.Errorf("half of %s passes", name)
	}

	from, to, step := 0, len(intact), 1+len(intact)/64
	switch {
	case path.Base(name) == voteFile: // a slightly higher term, or a vote that is not yet marked, is harmless
		from, to = 3, 8
	case isBlock && strings.HasPrefix(name, streamsDir):
		step = 1 + len(intact)/1024
	}
	for at := from; at < to; at += step {
		content := slices.Clone(intact)
		if content[at] ^= 1 << (at % 8); !found(content) {
			t.Errorf("%s passes with a wrong bit in byte %d of %d", name, at, len(intact))
		}
	}
}

func TestVerify_Single(t *testing.T) {
	t.Parallel()
	dir := fillMarked(t, 1)
	checkEachFile(t, dir, blockExt, MarksName, configFile, configSumFile)

	folder := filepath.Join(dir, filepath.FromSlash(streamsDir), verifiedLog.Name, blocksDir)
	noError(t, os.Remove(filepath.Join(folder, indexFile)))
	block, err := os.ReadFile(filepath.Join(folder, "1.blk"))
	noError(t, err)
	record := block[:len(block)/3]

	for name, c := range map[string]struct {
		content []byte
		damaged bool
	}{
		"killed within a header":   {slices.Concat(block, record[:10]), false},
		"killed within a record":   {slices.Concat(block, record[:len(record)-1]), false},
		"power lost, zeros follow": {slices.Concat(block, make([]byte, 1000)), false},
		"cut between records":      {block[:2*len(record)], true},
		"last record torn":         {block[:len(block)-1], true},
		"last record zeroed":       {slices.Concat(block[:2*len(record)], make([]byte, len(record))), true},
		"first record missing":     {block[len(record):], true},
		"second record missing":    {slices.Concat(record, block[2*len(record):]), true},
	} {
		noError(t, os.WriteFile(filepath.Join(folder, "1.blk"), c.content, 0o600))
		err := verificationOf(dir).Verify()
		if _, found := errors.AsType[*Damage](err); found != c.damaged || err != nil && !found {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// appendTo starts a server on a directory, adds records to its log, and stops it.
func appendTo(t *testing.T, dir string, records int) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	s, err := StartServer(ServerConfig{Tier: Sync, Dir: dir, Logger: quiet})
	noError(t, err)
	defer s.Close()
	conn, err := Dial(t.Context(), ConnConfig{Server: s, Logger: quiet})
	noError(t, err)
	defer conn.Close()

	log, err := OpenLog(t.Context(), conn, verifiedLog)
	noError(t, err)
	for range records {
		_, err = log.js.Publish(t.Context(), verifiedLog.Subject, []byte("record"))
		noError(t, err)
	}
}

// unmarkedVerification is the verification of a directory that appendTo has filled.
func unmarkedVerification(dir string, records uint64) Verification {
	v := verificationOf(dir)
	v.Marked, v.LogEnd = false, records
	return v
}

// NATS must write both files again when it creates the stream. Version 2.15.2 did not, and its directories
// may be in any of the states without a staged file.
func TestVerify_KilledWhileItCreatedAStream(t *testing.T) {
	t.Parallel()
	for state, undo := range map[string]func(config, staged, sum string) error{
		"empty configuration":       func(config, _, sum string) error { return errors.Join(os.Truncate(config, 0), os.Remove(sum)) },
		"cut configuration":         func(config, _, sum string) error { return errors.Join(os.Truncate(config, 9), os.Remove(sum)) },
		"no checksum":               func(_, _, sum string) error { return os.Remove(sum) },
		"empty checksum":            func(_, _, sum string) error { return os.Truncate(sum, 0) },
		"staged without a checksum": func(config, staged, sum string) error { return errors.Join(os.Rename(config, staged), os.Remove(sum)) },
		"staged with its checksum":  func(config, staged, _ string) error { return os.Rename(config, staged) },
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			folder := filepath.Join(dir, filepath.FromSlash(streamsDir), verifiedLog.Name)
			appendTo(t, dir, 0)
			noError(t, undo(filepath.Join(folder, configFile), filepath.Join(folder, stagedFile), filepath.Join(folder, configSumFile)))
			noError(t, unmarkedVerification(dir, 0).Verify())

			appendTo(t, dir, 1)
			noError(t, unmarkedVerification(dir, 1).Verify())
		})
	}
}

func TestSalvage_KeepsAStagedConfiguration(t *testing.T) {
	t.Parallel()
	dir, to := t.TempDir(), t.TempDir()
	appendTo(t, dir, 2)

	// A kill came between the checksum and the rename, so only the staged file matches.
	folder := filepath.Join(dir, filepath.FromSlash(streamsDir), verifiedLog.Name)
	current, err := os.ReadFile(filepath.Join(folder, configFile))
	noError(t, err)
	changed := append(current, ' ')
	noError(t, os.WriteFile(filepath.Join(folder, stagedFile), changed, 0o600))
	noError(t, os.WriteFile(filepath.Join(folder, configSumFile), []byte(configSum(verifiedLog.Name, changed)), 0o600))

	if last, err := unmarkedVerification(dir, 2).Salvage(to); last != 2 || err != nil {
		t.Fatalf("Salvage keeps the records up to %d, want 2: %v", last, err)
	}
	noError(t, unmarkedVerification(to, 2).Verify())

	appendTo(t, to, 1)
	noError(t, unmarkedVerification(to, 3).Verify())
	if got, err := readConfigFile(os.DirFS(to), path.Join(streamsDir, verifiedLog.Name)); string(got) != string(changed) {
		t.Errorf("the server has not taken the staged configuration: %q, %v", got, err)
	}
}

func TestVerify_KilledWhileItChangedAStream(t *testing.T) {
	t.Parallel()
	dir := fillMarked(t, 1)
	folder := filepath.Join(dir, filepath.FromSlash(streamsDir), verifiedLog.Name)
	write := func(name, content string) {
		noError(t, os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600))
	}

	current, err := os.ReadFile(filepath.Join(folder, configFile))
	noError(t, err)
	changed := string(current) + " "

	write(stagedFile, changed)
	noError(t, verificationOf(dir).Verify())

	write(configSumFile, configSum(verifiedLog.Name, []byte(changed)))
	noError(t, verificationOf(dir).Verify())

	write(stagedFile, changed+" ")
	if _, found := errors.AsType[*Damage](verificationOf(dir).Verify()); !found {
		t.Error("the store passes although neither configuration matches the checksum")
	}
}

func TestVerify_Cluster(t *testing.T) {
	t.Parallel()
	checkEachFile(t, fillMarked(t, 3), blockExt, MarksName, configFile, configSumFile, peersFile, voteFile, "snap")
}
