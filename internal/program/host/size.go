package host

// StateSize returns the bytes of the run's state: its processes, tokens, goroutines and heap.
// Only tests call it.
func (h *Host) StateSize() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.machine.AppendBinary(nil)) + int(h.machine.HeapUsage().Bytes)
}
