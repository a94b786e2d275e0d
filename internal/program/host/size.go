package host

// StateSize returns the bytes of the run's encoded state: its processes, tokens and goroutines.
// Only tests call it.
func (h *Host) StateSize() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.machine.AppendBinary(nil))
}
