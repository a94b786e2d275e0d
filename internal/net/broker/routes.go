package broker

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// PeersListening returns the other servers to which this one is connected, by name, and for each
// whether one of its clients has subscribed to exactly this subject. The time that it takes grows
// with all subscriptions of the cluster.
func (s *Server) PeersListening(subject string) map[string]bool {
	routes, err := s.nats.Routez(&server.RoutezOptions{Subscriptions: true})
	if err != nil {
		return nil
	}

	peers := map[string]bool{}
	for _, r := range routes.Routes { // there are several to each server
		if name := strings.TrimSuffix(r.RemoteName, scoutSuffix); name != "" {
			peers[name] = peers[name] || slices.Contains(r.Subs, subject)
		}
	}
	return peers
}
