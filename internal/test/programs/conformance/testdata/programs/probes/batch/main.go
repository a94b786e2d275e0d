// Batch has workers that read and write files. Its argument names a job, of which it runs one round for each line
// of its input, or a scene.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const workers, tasks = 4, 8

var (
	home = os.Getpid()

	// Main opens these for each round.
	records, table *os.File
)

// Each job does one task. A step that ran twice would fail, or show in the files or the reports.
var jobs = map[string]func(task int, report chan<- string){
	"whole": func(task int, _ chan<- string) {
		check(os.MkdirAll(output(task)+"/a/b", 0o700))
		check(os.WriteFile(output(task)+"/a/b/upper", []byte(strings.ToUpper(string(must(os.ReadFile(input(task)))))), 0o600))
		check(os.Remove(input(task)))
	},
	"scanned": func(task int, report chan<- string) {
		in := must(os.Open(input(task)))
		defer in.Close()
		report <- "opened"

		lines := bufio.NewScanner(in)
		for i := 0; lines.Scan(); i++ {
			if i%300 == 0 {
				report <- lines.Text()
			}
		}
		report <- fmt.Sprint(lines.Err())
		report <- fmt.Sprint(in.Close())
		report <- fmt.Sprint(in.Close())
	},
	"listed": func(task int, report chan<- string) {
		check(filepath.WalkDir("in", func(path string, entry fs.DirEntry, err error) error {
			if path == input(task) {
				report <- fmt.Sprint(path, must(entry.Info()).Size())
			}
			return err
		}))

		folder := must(os.Open("in"))
		defer folder.Close()
		report <- "opened"
		report <- fmt.Sprint(len(must(folder.Readdir(-1))))
		report <- fmt.Sprint(folder.ReadDir(1))
	},
	"buffered": func(task int, report chan<- string) {
		in, out := must(os.Open(input(task))), must(os.Create(output(task)))
		defer in.Close()
		defer out.Close()

		w := bufio.NewWriter(out)
		for lines := bufio.NewScanner(in); lines.Scan(); {
			fmt.Fprintln(w, len(lines.Text()), lines.Text())
		}
		check(w.Flush())
		must(out.Seek(0, io.SeekStart))
		report <- fmt.Sprint(must(io.Copy(io.Discard, out)), must(out.Stat()).Size(), out.Close(), out.Close())
	},
	"appended": func(task int, report chan<- string) {
		claim, err := os.OpenFile(output(task/2), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		report <- fmt.Sprint(errors.Is(err, fs.ErrExist), claim.Close())

		out := must(os.OpenFile("out/all.log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
		must(fmt.Fprintln(out, "begun", task))
		must(fmt.Fprintln(out, "ended", task))
		check(out.Close())
	},
	"replaced": func(task int, report chan<- string) {
		in, out := must(os.Open(input(task))), must(os.CreateTemp("out", "new"))
		must(out.WriteString("heading\n"))
		must(io.Copy(out, in))
		check(out.Sync())
		check(out.Close())
		check(os.Rename(out.Name(), input(task)))

		// The old file has no name any more.
		must(in.Seek(0, io.SeekStart))
		report <- "renamed"
		report <- fmt.Sprint(len(must(io.ReadAll(in))), in.Close())
	},
	"linked": func(task int, report chan<- string) {
		folder := must(os.MkdirTemp("out", ""))
		check(os.Link(input(task), output(task)))
		check(os.Symlink("../../"+output(task), folder+"/link"))
		check(os.Truncate(folder+"/link", 10))
		check(os.Chmod(output(task), 0o400))
		check(os.Chtimes(output(task), time.Time{}, time.Unix(int64(task), 0)))
		check(os.RemoveAll(folder))
		report <- fmt.Sprint(must(os.Stat(input(task))).ModTime().Unix(), os.Mkdir("in", 0o700))
	},
	"main's": func(task int, report chan<- string) {
		record := make([]byte, 100)
		must(records.Read(record))
		log.Printf("%q", record)
		must(table.WriteAt([]byte{'a' + byte(task)}, int64(task)))
		must(records.ReadAt(record[:4], int64(task)))
		report <- fmt.Sprint(record[:4])
	},
}

func input(task int) string  { return fmt.Sprint("in/", task) }
func output(task int) string { return fmt.Sprint("out/", task) }

func main() {
	if os.Args[1] == "reread" {
		reread()
		return
	}
	if scene := scenes[os.Args[1]]; scene != nil {
		play(scene)
		return
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		prepare()
		moved := runPool(jobs[os.Args[1]])
		printFiles()
		fmt.Println("moved", moved)
	}
}

// prepare makes the inputs, of which the first is empty.
func prepare() {
	for _, folder := range []string{"in", "out"} {
		check(os.RemoveAll(folder))
		check(os.Mkdir(folder, 0o700))
	}
	for task := range tasks {
		var text []byte
		for line := range 150 * task {
			text = fmt.Appendln(text, "line", line, "of", task)
		}
		check(os.WriteFile(input(task), text, 0o600))
	}

	records, table = must(os.Open(input(1))), must(os.Create("out/table"))
	log.SetFlags(0)
	log.SetOutput(must(os.Create("out/main.log")))
}

// runPool prints the reports, and returns how many workers have ended in another process than they began in.
func runPool(job func(int, chan<- string)) int32 {
	queue, report := make(chan int, tasks), make(chan string)
	for task := range tasks {
		queue <- task
	}
	close(queue)

	var moved atomic.Int32
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			began := os.Getpid()
			for task := range queue {
				job(task, report)
			}
			if os.Getpid() != began {
				moved.Add(1)
			}
			report <- ""
		})
	}

	var reports []string
	for left := workers; left > 0; {
		if line := <-report; line == "" {
			left--
		} else {
			reports = append(reports, line)
		}
	}
	running.Wait()
	slices.Sort(reports)
	fmt.Printf("%q\n", reports)
	return moved.Load()
}

func printFiles() {
	check(filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			fmt.Println(path)
			return err
		}
		lines := strings.SplitAfter(string(must(os.ReadFile(path))), "\n")
		if strings.HasSuffix(path, ".log") {
			slices.Sort(lines)
		}
		fmt.Println(path, must(entry.Info()).Mode(), len(lines), crc32.ChecksumIEEE([]byte(strings.Join(lines, ""))))
		return nil
	}))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
