package broker

import "github.com/nats-io/nats-server/v2/server"

// BytesInMemory returns the sizes of a log and of its objects, as far as this server keeps them in memory.
func (s *Server) BytesInMemory(log string) (records, objects int64) {
	if s.tier != Memory {
		return 0, 0
	}

	stores := streamStores(s.nats.GlobalAccount())
	size := func(stream string) int64 {
		var state server.StreamState
		if store := stores[stream]; store != nil {
			store.FastState(&state)
		}
		return int64(state.Bytes)
	}
	return size(log), size(ObjectStream(log))
}
