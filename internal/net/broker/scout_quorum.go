package broker

import "github.com/nats-io/nats-server/v2/server"

// newNATS returns a server that has not been started. A scout announces JetStream to the other
// servers, although it has none.
//
// A server that has not had a leader yet looks for peers without JetStream once a second. If it has
// ever seen one, it takes the cluster to be "mixed", and lowers the number of voters to the peers
// with JetStream. Beside an honest scout, two empty servers would then be all voters. They would
// elect a leader that knows no log, and that leader would overrule the hub that has the data.
func newNATS(opts *server.Options, scout bool) (*server.Server, error) {
	if scout {
		// NewServer fixes what is announced. Only Start enables JetStream, and reads the option again.
		opts.JetStream = true
		defer func() { opts.JetStream = false }()
	}
	return server.NewServer(opts)
}
