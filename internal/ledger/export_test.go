package ledger

// Receivers returns how many receivers wait for outputs.
func (c *Client) Receivers() int {
	if c.alone != nil {
		c.alone.mu.Lock()
		defer c.alone.mu.Unlock()
		return len(c.alone.receivers)
	}

	// A receiver is removed only after it has woken the caller of its operation.
	c.deliverMu.Lock()
	defer c.deliverMu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.session.receivers)
}
