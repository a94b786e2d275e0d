package hub

// ProgramsInMemory returns the number of sessions, objects and stores that the hub keeps for programs.
func (h *Hub) ProgramsInMemory() int {
	h.programs.mu.Lock()
	defer h.programs.mu.Unlock()
	sessions, objects := h.programs.state.Totals()
	return sessions + objects + len(h.programs.sessions) + len(h.programs.stores)
}
