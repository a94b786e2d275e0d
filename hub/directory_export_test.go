package hub

// Scrub makes one scrub at full speed. If it finds damage, it returns when the hub has ended, or has
// set its files aside.
func (h *Hub) Scrub() { instanceOf(h).scrub(0, func(int) error { return nil }) }
