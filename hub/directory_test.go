package hub_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// Files in the directory of a hub that storeSample has filled.
const (
	recordFile = "distgear.json"
	lockFile   = "distgear.lock"
	logFolder  = "jetstream/$G/streams/distgear-default"
	logBlock   = logFolder + "/msgs/1.blk"
	valueBlock = "jetstream/$G/streams/OBJ_distgear-default/msgs/1.blk"
)

const (
	sampleEntries = 20
	sampleInput   = 400_000 // bytes of a large value
)

var measure = &distgear.Action[string, int]{Name: "measure", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// visit calls f with a node that leaves afterwards, so that the hubs may stop.
func visit(t *testing.T, urls string, f func(n *distgear.Node)) {
	t.Helper()
	n, err := distgear.Join(within(t), distgear.Config{Hub: urls, Logger: quiet()})
	must(t, err)
	defer func() { _ = n.Leave(within(t)) }()
	f(n)
}

// storeSample stores the entries of a map, and a task with a large input.
func storeSample(t *testing.T, urls string) {
	t.Helper()
	visit(t, urls, func(n *distgear.Node) {
		_, err := executor.Submit(within(t), executor.Config{Durable: true}.New(n, "work"), measure, strings.Repeat("x", sampleInput), executor.ID("large"))
		must(t, err)
		for i := range sampleEntries {
			must(t, shared.NewMap[int, string](n, "m").Store(within(t), i, strings.Repeat("x", 5000)))
		}
	})
}

// checkSample finds what storeSample has stored.
func checkSample(t *testing.T, urls string) {
	t.Helper()
	visit(t, urls, func(n *distgear.Node) {
		if got, err := shared.NewMap[int, string](n, "m").Len(within(t)); got != sampleEntries || err != nil {
			t.Errorf("entries: %d, %v; want %d", got, err, sampleEntries)
		}

		pool := executor.Config{Durable: true}.New(n, "work")
		working, stop := context.WithCancel(t.Context())
		var worker sync.WaitGroup
		defer worker.Wait()
		defer stop()
		worker.Go(func() { _ = pool.Work(working, 1, measure) })
		task, err := executor.Find[int](within(t), pool, "large")
		must(t, err)
		if got, err := task.Wait(within(t)); got != sampleInput || err != nil {
			t.Errorf("the task with the large input: %d, %v; want %d", got, err, sampleInput)
		}
	})
}

// countEntries returns how many entries of the sample are there.
func countEntries(t *testing.T, urls string) (count int) {
	t.Helper()
	visit(t, urls, func(n *distgear.Node) {
		var err error
		count, err = shared.NewMap[int, string](n, "m").Len(within(t))
		must(t, err)
	})
	return count
}

// directoryFindings returns what doctor says of directories.
func directoryFindings(t *testing.T, urls string) (text string) {
	t.Helper()
	visit(t, urls, func(n *distgear.Node) {
		health, err := shared.Doctor(within(t), n)
		must(t, err)
		for _, f := range health.Findings {
			if f.Code == "directory" {
				text += f.What + "\n"
			}
		}
	})
	return text
}

// A change alters a directory.
type change func(t *testing.T, dir string)

// copyOf returns a copy of a directory, with changes.
func copyOf(t *testing.T, dir string, changes ...change) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(to, os.DirFS(dir)))
	for _, c := range changes {
		c(t, to)
	}
	return to
}

func without(name string) change {
	return func(t *testing.T, dir string) { must(t, os.RemoveAll(filepath.Join(dir, name))) }
}

func with(name, content string) change {
	return func(t *testing.T, dir string) {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
}

func edited(name string, edit func([]byte) []byte) change {
	return func(t *testing.T, dir string) {
		data, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		with(name, string(edit(data)))(t, dir)
	}
}

func halved(name string) change { return edited(name, func(b []byte) []byte { return b[:len(b)/2] }) }

func flipped(name string) change {
	return edited(name, func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
}

// usedByOlderRelease erases the note in the lock file, as every start of such a release does.
var usedByOlderRelease = with(lockFile, "")

// unrecorded makes a directory one that only older releases have used.
func unrecorded(t *testing.T, dir string) {
	usedByOlderRelease(t, dir)
	with(recordFile, "{}")(t, dir) // its log says that there is a record
}

// wantRefusal starts a hub, and expects an error with the given text.
func wantRefusal(t *testing.T, cfg hub.Config, want string) {
	t.Helper()
	cfg.Logger = quiet()
	h, err := hub.Start(within(t), cfg)
	if err == nil {
		h.Close()
	}
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Start: %v; want %q", err, want)
	}
}

// contents returns the files of a directory.
func contents(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		fmt.Fprintf(&all, "%s\n%s\n", name, data)
		return err
	}))
	return all.String()
}

// sampleDirectories returns the directory of a single hub with the sample, as the hub leaves it when
// it stops and when it is killed, and a backup of it.
func sampleDirectories(t *testing.T) (stopped, killed, backup string) {
	t.Helper()
	stopped, backup = t.TempDir(), filepath.Join(t.TempDir(), "backup")
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: stopped, Name: "first"})
	storeSample(t, h.URL())
	must(t, hub.Backup(within(t), backup, hub.BackupConfig{URLs: h.URL(), Logger: quiet()}))
	h.Close()

	// A start records the end at once. Only the record and the lock file differ after a kill.
	h = startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: stopped})
	record, errRecord := os.ReadFile(filepath.Join(stopped, recordFile))
	note, errNote := os.ReadFile(filepath.Join(stopped, lockFile))
	must(t, errors.Join(errRecord, errNote))
	h.Close()
	return stopped, copyOf(t, stopped, with(recordFile, string(record)), with(lockFile, string(note)), without(logFolder+"/msgs/index.db")), backup
}

func TestDirectory_SingleHub(t *testing.T) {
	t.Parallel()
	stopped, killed, backup := sampleDirectories(t)

	t.Run("refused", func(t *testing.T) {
		t.Parallel()
		for name, c := range map[string]struct{ dir, want string }{
			"backup, log cut":            {copyOf(t, backup, halved(logBlock)), "1.blk has"},
			"backup, bit flipped":        {copyOf(t, backup, flipped(logBlock)), "wrong checksum"},
			"backup, no large values":    {copyOf(t, backup, without(valueBlock)), "1.blk is missing"},
			"backup, only the record":    {copyOf(t, backup, without("jetstream"), without(lockFile)), "is missing"},
			"backup, only the store":     {copyOf(t, backup, without(recordFile), without(lockFile)), "distgear.json is missing"},
			"backup, record cut":         {copyOf(t, backup, halved(recordFile)), "distgear.json cannot be read"},
			"backup, over another":       {copyOf(t, backup, with(logFolder+"/msgs/7.blk", "left over")), "does not belong"},
			"backup, log and lock cut":   {copyOf(t, backup, halved(logBlock), without(logFolder+"/msgs/index.db"), with(lockFile, "")), "ends at record"},
			"stopped, log cut":           {copyOf(t, stopped, halved(logBlock)), "1.blk has"},
			"killed, log cut":            {copyOf(t, killed, halved(logBlock)), "ends at record"},
			"killed, no log":             {copyOf(t, killed, without(logFolder)), "the log distgear-default is missing"},
			"killed, no large values":    {copyOf(t, killed, without(filepath.Dir(filepath.Dir(valueBlock)))), "OBJ_distgear-default ends at record 0"},
			"unrecorded, only values":    {copyOf(t, stopped, unrecorded, without(logFolder)), "the log distgear-default is missing"},
			"unrecorded, log cut":        {copyOf(t, stopped, unrecorded, halved(logBlock)), "ends at record"},
			"unrecorded, value cut":      {copyOf(t, stopped, unrecorded, halved(valueBlock)), "OBJ_distgear-default ends at record"},
			"written by a later release": {copyOf(t, stopped, with(recordFile, `{"format": 2}`)), "later release"},
		} {
			t.Run(name, func(t *testing.T) {
				for range 2 { // a refusal does not wear off
					wantRefusal(t, hub.Config{Dir: c.dir}, c.want)
				}
			})
		}
	})

	t.Run("another's", func(t *testing.T) {
		t.Parallel()
		for _, dir := range []string{copyOf(t, stopped), copyOf(t, stopped, unrecorded), copyOf(t, backup)} {
			before := contents(t, dir)
			wantRefusal(t, hub.Config{Dir: dir, Cluster: "shop"}, "--cluster default")
			oneOfThree := threeConfigs(t, dir, "", "")[0]
			wantRefusal(t, oneOfThree, "distgear restore")
			wantRefusal(t, hub.Config{Dir: dir, URLs: startLogServer(t)}, "would not use")
			if contents(t, dir) != before {
				t.Error("a refused start has changed the directory")
			}
		}
	})

	t.Run("accepted", func(t *testing.T) {
		t.Parallel()
		grown := copyOf(t, backup)
		startHub(t, hub.Config{Dir: grown}).Close()
		manifest, err := os.ReadFile(filepath.Join(backup, recordFile))
		must(t, err)

		for name, dir := range map[string]string{
			"stopped":                         copyOf(t, stopped),
			"stopped, without the lock file":  copyOf(t, stopped, without(lockFile)),
			"killed":                          copyOf(t, killed),
			"killed within a write":           copyOf(t, killed, edited(logBlock, func(b []byte) []byte { return append(b, b[:20]...) })),
			"unrecorded":                      copyOf(t, stopped, unrecorded),
			"backup":                          copyOf(t, backup),
			"backup that an older hub ran on": copyOf(t, grown, with(recordFile, string(manifest)), usedByOlderRelease),
			"record cannot be written":        copyOf(t, stopped, blockRecord),
		} {
			t.Run(name, func(t *testing.T) {
				checkSample(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir, Name: "renamed"}).URL())
			})
		}
	})

	t.Run("overruled", func(t *testing.T) {
		t.Parallel()
		dir := copyOf(t, killed, halved(logBlock))
		wantRefusal(t, hub.Config{Dir: dir}, "ends at record")
		with(recordFile, "{}\n")(t, dir) // as earlier releases advise
		if got := countEntries(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL()); got == 0 || got >= sampleEntries {
			t.Errorf("%d entries in half of the log", got)
		}
	})

	t.Run("salvaged", func(t *testing.T) {
		t.Parallel()
		for name, c := range map[string]struct {
			damage change
			whole  bool
		}{
			"log":                     {flipped(logBlock), false},
			"configuration of log":    {flipped(logFolder + "/meta.inf"), true},
			"configuration of values": {without(path.Dir(path.Dir(valueBlock)) + "/meta.sum"), true},
			"record":                  {flipped(recordFile), true},
			"marks":                   {halved("distgear.marks"), true},
		} {
			t.Run(name, func(t *testing.T) {
				dir := copyOf(t, killed, c.damage)
				before := contents(t, dir)
				wantRefusal(t, hub.Config{Dir: dir}, `write {"salvage": true} into distgear.json`)
				if contents(t, dir) != before {
					t.Error("a refused start has changed the directory")
				}

				damaged := contents(t, filepath.Join(dir, "jetstream"))
				with(recordFile, `{"salvage": true}`)(t, dir)
				restored := filepath.Join(t.TempDir(), "restored")
				_, err := hub.Restore(t.Context(), dir, restored, hub.RestoreConfig{Logger: quiet()})
				must(t, err)
				startHub(t, hub.Config{Dir: dir}).Close()
				if contents(t, filepath.Join(dir, "damaged", "jetstream")) != damaged {
					t.Error("the damaged files are not kept")
				}

				for _, dir := range []string{dir, restored} {
					url := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL()
					if c.whole {
						checkSample(t, url)
					} else if got := countEntries(t, url); got == 0 || got >= sampleEntries {
						t.Errorf("%d entries before the damage", got)
					}
				}
			})
		}
	})

	t.Run("scrubbed", func(t *testing.T) {
		t.Parallel()
		for name, damage := range map[string]change{
			"bit flipped": flipped(logBlock), "value cut": halved(valueBlock), "no log": without(logBlock),
		} {
			t.Run(name, func(t *testing.T) {
				dir := copyOf(t, stopped)
				h := startHub(t, hub.Config{Dir: dir})
				for _, own := range []change{without("distgear.marks"), flipped(recordFile)} {
					own(t, dir)
					h.Scrub()
					must(t, h.Err())
				}

				damage(t, dir)
				h.Scrub()
				if err := h.Err(); err == nil || !strings.Contains(err.Error(), "salvage") {
					t.Errorf("the hub has ended with %v", err)
				}
				h.Close()
				wantRefusal(t, hub.Config{Dir: dir}, "default") // the name of a stream, so the own files are repaired
			})
		}
	})

	t.Run("two clusters", func(t *testing.T) {
		t.Parallel()
		dir := copyOf(t, stopped, unrecorded)
		runAsOlderRelease(t, dir, "shop")
		if got := directoryFindings(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL()); !strings.Contains(got, `cluster "shop"`) {
			t.Errorf("doctor: %q", got)
		}
	})
}

// blockRecord puts a folder where the new record is written, so that the first write fails.
func blockRecord(t *testing.T, dir string) {
	must(t, os.Mkdir(filepath.Join(dir, recordFile+".new"), 0o700))
}

// runAsOlderRelease runs a single hub of a cluster on a directory, without asking whose that is.
func runAsOlderRelease(t *testing.T, dir, cluster string) {
	t.Helper()
	usedByOlderRelease(t, dir)
	server, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Sync, Dir: dir, Logger: quiet()})
	must(t, err)
	defer server.Close()

	h := startHub(t, hub.Config{URLs: server.URL(), Cluster: cluster, Name: "alone"})
	defer h.Close()
	testkit.Eventually(t, "the hub writes", h.Writer)
}

// threeConfigs returns the configurations of the hubs h1, h2 and h3.
func threeConfigs(t *testing.T, dirs ...string) (all []hub.Config) {
	addrs := testkit.FreeAddrs(t, 6)
	for i, dir := range dirs {
		all = append(all, hub.Config{Name: fmt.Sprint("h", i+1), Listen: addrs[i], Route: addrs[3+i], Peers: addrs[3:], Dir: dir, TTL: testkit.TTL, Logger: quiet()})
	}
	return all
}

// startTogether starts hubs that wait for each other.
func startTogether(t *testing.T, configs ...hub.Config) []*hub.Hub {
	t.Helper()
	hubs, errs := make([]*hub.Hub, len(configs)), make([]error, len(configs))
	var all sync.WaitGroup
	for i, cfg := range configs {
		all.Go(func() {
			if hubs[i], errs[i] = hub.Start(t.Context(), cfg); errs[i] == nil {
				t.Cleanup(hubs[i].Close)
			}
		})
	}
	all.Wait()
	must(t, errors.Join(errs...))
	return hubs
}

// restoreToThree returns the directories of h1, h2 and h3.
func restoreToThree(t *testing.T, from string) (dirs []string) {
	t.Helper()
	to, names := filepath.Join(t.TempDir(), "three"), []string{"h1", "h2", "h3"}
	_, err := hub.Restore(t.Context(), from, to, hub.RestoreConfig{Hubs: names, Logger: quiet()})
	must(t, err)
	for _, name := range names {
		dirs = append(dirs, filepath.Join(to, name))
	}
	return dirs
}

// One hub becomes three. Each wrong start of h1 is refused while the other two serve.
func TestDirectory_ThreeHubs(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	stopped, _, backup := sampleDirectories(t)
	configs := threeConfigs(t, restoreToThree(t, stopped)...)
	h1, dirOfH2 := configs[0], copyOf(t, configs[1].Dir)
	on := func(dir string) hub.Config { cfg := h1; cfg.Dir = dir; return cfg }

	hubs := startTogether(t, configs[1:]...)
	others := hubs[0].URL() + "," + hubs[1].URL()
	checkSample(t, others)

	for _, dir := range []string{h1.Dir, copyOf(t, h1.Dir, unrecorded)} {
		before := contents(t, dir)
		wantRefusal(t, hub.Config{Name: "h1", Dir: dir}, "one of three hubs")
		renamed := on(dir)
		renamed.Name = "h4"
		wantRefusal(t, renamed, "--name that it had")
		if contents(t, dir) != before {
			t.Error("a refused start has changed the directory")
		}
	}
	wantRefusal(t, on(copyOf(t, dirOfH2, edited(recordFile, anotherStamp))), `belongs to the hub "h2"`)

	foreign := restoreToThree(t, backup)[0]
	wantRefusal(t, on(foreign), "another cluster")
	wantRefusal(t, on(copyOf(t, foreign, unrecorded)), "another cluster")

	ranAlone := copyOf(t, h1.Dir)

	// Its own directory lags by now, and an older release has used it.
	usedByOlderRelease(t, h1.Dir)
	first := startTogether(t, h1)[0]
	first.Scrub()
	if isSetAside(h1.Dir) {
		t.Error("an intact directory is set aside")
	}
	if got := directoryFindings(t, others); got != "" {
		t.Errorf("doctor: %s", got)
	}

	// It is damaged while the hub runs.
	blocks, err := fs.Glob(os.DirFS(h1.Dir), logFolder+"/msgs/*.blk")
	must(t, err)
	halved(blocks[0])(t, h1.Dir)
	first.Scrub()
	testkit.Eventually(t, "h1 is ready again", func() bool { return first.Ready(t.Context()) == nil })
	first.Scrub()
	if !isSetAside(h1.Dir) || first.Err() != nil {
		t.Errorf("the damaged files are not set aside: %v", first.Err())
	}
	first.Close()

	wantNoSilentDivergence(t, on(ranAlone))

	// An empty directory is filled, and then stands in for another hub.
	first = startTogether(t, on(t.TempDir()))[0]
	testkit.Eventually(t, "h1 is ready", func() bool { return first.Ready(t.Context()) == nil })
	hubs[0].Close()
	checkSample(t, first.URL())

	// Three become one.
	again := filepath.Join(t.TempDir(), "again")
	must(t, hub.Backup(within(t), again, hub.BackupConfig{URLs: first.URL(), Logger: quiet()}))
	checkSample(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: again}).URL())
}

// wantNoSilentDivergence lets h1 run alone, and then starts it as one of three. The records that it has
// written alone must be found out by a scrub, unless NATS drops them.
//
// NATS does that if h1's Raft log had entries behind its last snapshot: it cuts the copy back to the
// snapshot, and replays them. Whether a server stops with such entries is a race within its shutdown.
func wantNoSilentDivergence(t *testing.T, cfg hub.Config) {
	t.Helper()
	records := func() (all string) {
		blocks, err := fs.Glob(os.DirFS(cfg.Dir), logFolder+"/msgs/*.blk")
		must(t, err)
		for _, name := range blocks {
			block, _ := os.ReadFile(filepath.Join(cfg.Dir, name)) // NATS may have deleted it meanwhile
			all += string(block)
		}
		return all
	}

	common := records()
	runAsOlderRelease(t, cfg.Dir, "default")
	own, appended := strings.CutPrefix(records(), common)
	if !appended || own == "" {
		t.Fatal("the hub has appended nothing to its log while it ran alone")
	}
	firstOwn := own[:min(len(own), 32)] // its length, number and time

	diverged := startTogether(t, cfg)[0]
	defer diverged.Close()
	testkit.Eventually(t, "the own records of h1 are gone", func() bool {
		diverged.Scrub()
		return !strings.Contains(records(), firstOwn) && diverged.Ready(t.Context()) == nil
	})
}

func isSetAside(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "damaged"))
	return err == nil
}

// anotherStamp makes a record one that its hub has written at another time, in a release without checksums.
func anotherStamp(record []byte) []byte {
	record = regexp.MustCompile(`,\s*"checksum": "\w+"`).ReplaceAll(record, nil)
	return []byte(strings.Replace(string(record), `"stamp": "`, `"stamp": "later`, 1))
}

// The marks find a store that a node has created only after 50 ms, when its first value is acknowledged.
func TestDirectory_MarksLargeValuesFromTheStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startHub(t, hub.Config{Dir: dir})

	marks, err := os.ReadFile(filepath.Join(dir, "distgear.marks"))
	must(t, err)
	if folder := path.Dir(path.Dir(valueBlock)); !strings.Contains(string(marks), folder) {
		t.Errorf("the marks lack %s", folder)
	}
}
