package hub

// ProgramsInMemory returns the number of sessions, objects and stores that the hub keeps for programs.
func (h *Hub) ProgramsInMemory() int {
	h.programs.mu.Lock()
	defer h.programs.mu.Unlock()
	sessions, objects := h.programs.state.Totals()
	return sessions + objects + len(h.programs.sessions) + len(h.programs.stores)
}

// SetProgramDiskFull makes the file for the heaps of runs that are not durable refuse all writes, or none.
func (h *Hub) SetProgramDiskFull(full bool) {
	quota := int64(0)
	if full {
		quota = 1
	}
	h.programs.file.SetQuota(quota)
}

// SetDiskNearlyFull makes the disk count as too full for large durable program runs, or as it is.
func (h *Hub) SetDiskNearlyFull(full bool) {
	h.programs.extraReserve.Store(map[bool]int64{true: 1 << 60}[full])
}
