package runs

import "github.com/distgear/distgear/record"

// CountStuckOrdinary returns how many runs that are not durable have a stuck undo. Only this node can finish their rollback.
func (g *Registry) CountStuckOrdinary() (count int) {
	for _, r := range g.localRuns() {
		r.mu.Lock()
		if r.durable == nil && r.state() == record.Stuck {
			count++
		}
		r.mu.Unlock()
	}
	return count
}
