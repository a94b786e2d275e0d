package protocol

// Guess is the Count of a Want for which no goroutine waits: a copy of a server expects to need the token soon. Its
// Needs mean nothing.
//
// A guess delays no goroutine, so it may never be granted. The hub ignores it while another copy waits for the token,
// and forgets it when one begins to. An ordinary Want of the same copy makes it an ordinary request.
//
// The Recalls and Invalidates for a guess have this Count too:
//
//   - The writer may ignore such a Recall. It does not add up with the others.
//   - A reader must answer such an Invalidate, but may refuse by a Release with KeepRead.
//
// A copy that does not know of guesses would take both for ordinary ones, and block new readers for a writer that does not
// exist. So the hub ignores a guess for which it would have to ask a copy that has not said KnowsGuesses.
const Guess = 1

// KnowsGuesses is in the Needs of the first Enter of a copy. The logs of earlier releases have copies without it.
const KnowsGuesses Needs = 0x40
