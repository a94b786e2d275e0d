package runtime

// This file ends the sends that a copy's goroutines have begun before the join. Their values are those of the start-up,
// which the join replaces. Package internal/program/roots adds the code that then evaluates such a send again.

var dgJoined = make(chan struct{})

// DGUntilJoin returns a channel that is closed when the copy has joined. It returns nil if no join is to come.
func DGUntilJoin() <-chan struct{} {
	if DGAwaitsJoin.Load() {
		return dgJoined
	}
	return nil
}

// DGWithdrawOffers follows the join, and precedes the first client.
func DGWithdrawOffers() { close(dgJoined) }
