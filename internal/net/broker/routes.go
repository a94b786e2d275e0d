package broker

// ConnectedPeers returns to how many other servers this one is connected.
func (s *Server) ConnectedPeers() int { return s.nats.NumRemotes() }
