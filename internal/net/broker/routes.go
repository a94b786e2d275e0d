package broker

import (
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// ConnectedPeers returns to how many other servers this one is connected.
func (s *Server) ConnectedPeers() int { return s.nats.NumRemotes() }

// PeerNames returns the names of those servers.
func (s *Server) PeerNames() (names []string) {
	routes, err := s.nats.Routez(&server.RoutezOptions{})
	if err != nil {
		return nil
	}
	for _, route := range routes.Routes {
		if !slices.Contains(names, route.RemoteName) { // a peer has several routes
			names = append(names, route.RemoteName)
		}
	}
	return names
}
