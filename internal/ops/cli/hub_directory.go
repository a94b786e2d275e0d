package cli

import (
	"net"
	"os"
	"strings"

	"github.com/distgear/distgear/hub"
)

// defaultHubDir creates the directory of a hub that was given none, and returns its name. It returns "" if the hub
// gets no directory. Such a hub works from memory, and its nodes refuse durable work.
func defaultHubDir(cluster, listen, peers string) string {
	// A hub on a random port cannot return to its nodes, an external NATS stores for itself, and a hub of three
	// must store as the other two do.
	if _, port, err := net.SplitHostPort(listen); err != nil || port == "0" || strings.Contains(listen, "://") || peers != "" {
		return ""
	}

	if hub.CheckCluster(cluster) != nil { // Join reports it
		return ""
	}

	// A working directory that is read-only must not keep a hub from serving programs that store nothing.
	dir := cluster + ".distgear"
	if err := os.Mkdir(dir, 0o700); err != nil && !os.IsExist(err) {
		return ""
	}
	return dir
}
