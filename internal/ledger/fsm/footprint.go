package fsm

import "github.com/distgear/distgear/internal/ledger/proto"

// What the parts of a state take in memory beside their keys and values, in bytes.
const (
	objectFootprint    = 300
	entryFootprint     = 100 // of a map, wherever its value is
	tupleFootprint     = 200
	heapIndexFootprint = 100 // of an object of a program's heap
)

// Footprint estimates how many bytes of memory the state takes. It visits each object, but only a sample of
// their elements. The result may differ between replicas, and between calls.
func (s *State) Footprint() (bytes int64) {
	bytes = int64(len(s.names))*objectFootprint + s.heapMemory
	for _, ses := range s.sessions {
		bytes += int64(ses.out.size + len(ses.held.encoded))
	}
	if s.cfg.Engine == nil {
		for _, tbl := range s.tables {
			bytes += tbl.Bytes()
		}
	}

	for _, o := range s.names {
		if o.kind >= proto.KindMap { // the kinds before it have no values
			bytes += footprintOf(o.stateMachine)
		}
	}
	return bytes
}

func footprintOf(m stateMachine) int64 {
	switch x := m.(type) {
	case *sharedMap:
		return x.Evictable() + int64(x.Slots())*entryFootprint
	case *queue:
		return x.Footprint()
	case *tupleSpace:
		info := x.Info()
		return info.Bytes + int64(info.Entries+info.Claimed)*tupleFootprint
	case *executor:
		return x.Footprint()
	case *wovenProgram:
		return x.HeapUsage().Objects * heapIndexFootprint
	}
	return 0
}
