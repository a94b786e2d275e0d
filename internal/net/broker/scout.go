package broker

// scoutSuffix ends the name of a server that StartScout has started.
const scoutSuffix = "-scout"

// StartScout starts a server that takes the place of cfg's among the routes of its cluster, and
// only passes messages on. It has no store, takes part in no vote, and clients do not learn of it.
// So a hub can talk to the others before their replicas meet its own. The scout must be closed
// before the server of cfg is started.
func StartScout(cfg ServerConfig) (*Server, error) {
	cluster := *cfg.Cluster
	cluster.Server += scoutSuffix
	cfg.Cluster, cfg.Tier, cfg.Dir, cfg.scout = &cluster, None, "", true
	cfg.Marks = nil
	cfg.Listen = "127.0.0.1:0" // NATS opens routes only after it has begun to listen for clients
	return StartServer(cfg)
}

// Neighbours returns to how many other servers of the cluster this one is connected.
func (s *Server) Neighbours() int { return s.nats.NumRemotes() }
