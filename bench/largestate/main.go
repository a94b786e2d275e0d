// Command largestate measures a hub that keeps many sessions of copies. The hub has a directory and default settings. It needs
// Linux.
//
//	go run ./largestate -run files                               # import and export, beside the requests of a copy
//	go run ./largestate -run memory                              # filled, exported, imported, and after a restart
//	go run ./largestate -run churn -sessions 5000000 -size 64    # they come and go at three copies, and 2 000 are alive
//
// Memory is the peak of the resident set, which the kernel keeps, since the row before. Disk is the peak of the hub's
// directory, with the files that have no name.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
)

const batch = 500 // sessions in one request

func main() {
	var s site
	name := flag.String("run", "memory", "`measurement`: files, memory or churn")
	flag.IntVar(&s.sessions, "sessions", 1_000_000, "`number` of sessions, a multiple of 5000")
	flag.IntVar(&s.size, "size", 1024, "`bytes` of a session")
	flag.StringVar(&s.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.StringVar(&s.tool, "distgear", "", "`file` of the command (default: it is built)")
	flag.StringVar(&s.server, "server", "", "`file` of the woven server (default: it is built)")
	flag.BoolVar(&s.isVerbose, "v", false, "show the hub's log")
	flag.Parse()

	var err error
	measure := map[string]func(context.Context) error{"files": s.measureFiles, "memory": s.measureMemory, "churn": s.measureChurn}[*name]
	switch {
	case measure == nil:
		err = errors.New("-run must be files, memory or churn")
	case s.sessions <= 0 || s.sessions%(10*batch) != 0:
		err = errors.New("-sessions must be a positive multiple of 5000")
	default:
		err = s.run(context.Background(), measure)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "largestate:", err)
		os.Exit(1)
	}
}
