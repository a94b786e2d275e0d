package sync

import (
	"internal/distgear/member"
	"runtime"
)

// dgMap is the Map of a woven program. Go's own is a tree of hashes, and the hash of a pointer
// differs between processes.
type dgMap struct {
	mu      RWMutex
	entries map[any]any
}

// lock locks the map for a change and returns its entries.
func (m *dgMap) lock() map[any]any {
	m.mu.Lock()
	if m.entries == nil {
		m.entries = map[any]any{}
	}
	return m.entries
}

func (m *Map) Load(key any) (value any, ok bool) {
	if runtime.DGCheckpoints && member.BeginLookup(m.dg.mu.dg()) {
		defer member.EndLookup()
	} else {
		m.dg.mu.RLock()
		defer m.dg.mu.RUnlock()
	}
	value, ok = m.dg.entries[key]
	return value, ok
}

func (m *Map) Store(key, value any) { m.Swap(key, value) }

func (m *Map) Delete(key any) { m.LoadAndDelete(key) }

func (m *Map) Clear() {
	clear(m.dg.lock())
	m.dg.mu.Unlock()
}

func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	if actual, loaded = m.Load(key); loaded {
		return actual, true
	}

	entries := m.dg.lock()
	defer m.dg.mu.Unlock()
	if actual, loaded = entries[key]; loaded {
		return actual, true
	}
	entries[key] = value
	return value, false
}

func (m *Map) LoadAndDelete(key any) (value any, loaded bool) {
	entries := m.dg.lock()
	defer m.dg.mu.Unlock()
	value, loaded = entries[key]
	delete(entries, key)
	return value, loaded
}

func (m *Map) Swap(key, value any) (previous any, loaded bool) {
	entries := m.dg.lock()
	defer m.dg.mu.Unlock()
	previous, loaded = entries[key]
	entries[key] = value
	return previous, loaded
}

func (m *Map) CompareAndSwap(key, old, new any) (swapped bool) {
	entries := m.dg.lock()
	defer m.dg.mu.Unlock()
	if value, ok := entries[key]; !ok || value != old {
		return false
	}
	entries[key] = new
	return true
}

func (m *Map) CompareAndDelete(key, old any) (deleted bool) {
	entries := m.dg.lock()
	defer m.dg.mu.Unlock()
	if value, ok := entries[key]; !ok || value != old {
		return false
	}
	delete(entries, key)
	return true
}

func (m *Map) Range(f func(key, value any) bool) {
	// f runs without the lock. A key that is deleted and stored meanwhile may come up again.
	visited := map[any]bool{}
	m.dg.mu.RLock()
	for key, value := range m.dg.entries {
		m.dg.mu.RUnlock()
		if !visited[key] && !f(key, value) {
			return
		}
		visited[key] = true
		m.dg.mu.RLock()
	}
	m.dg.mu.RUnlock()
}
