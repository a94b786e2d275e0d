package placement

// This file is the one table of costs, in nanoseconds of processor time. They are estimates. A clock would
// make placement depend on the machine's load, and a busy machine would pause its checkpoints just when a
// loss is most likely.

// What sharing takes both processes and the hub. Most of it goes into fresh pages, for the copy and for twins.
const (
	shareObjectCost = 2000
	shareBytesCost  = 6000 // of a thousand

	searchCost     = 150 // of an object
	wordsPerObject = 16  // so many pointers take as long to search as an object
)

// What checkpoints and steps take.
const (
	CheckpointCost   = 2000              // also of an attempt that fails
	MarkedCardCost   = 60                // of each card that a step has written
	ConfirmationCost = 100 * microsecond // a round trip to the hub before an effect
	LookupCost       = 150               // taking the runtime's lock twice, which a read lock during a pause does not need

	BurstOperationCost = 200 // of a Lock or Unlock whose checkpoint is put off

	copyObjectCost = 600
	copyBytesCost  = 150  // of a thousand
	sendBytesCost  = 4000 // of a thousand, for this process and the hub

	// A change of a file that is left to home takes the time of home and the hub too.
	fileCallCost  = 800 * microsecond
	fileBytesCost = 2 * shareBytesCost
)

// What other processes take from a process, beyond the commits that it measures.
const (
	MessageCost  = 15 * microsecond  // a wake-up by a message, without handling it
	SlowPathCost = 80                // an operation on a word whose token is not cached; reading the clock would take as long again
	CallCost     = 100 * microsecond // a call to another process
)

// MostCostOfReturn bounds what home shares for a goroutine that goes back to its member after a trip.
const MostCostOfReturn = 4 * millisecond

// CostOfSharing returns what it takes to share objects with so many bytes in all with one other process.
func CostOfSharing(objects, bytes int64) int64 {
	return objects*shareObjectCost + bytes*shareBytesCost/1000
}

// CostOfCapture returns what it takes to copy a goroutine's frames and private objects into a checkpoint.
func CostOfCapture(objects, bytes int64) int64 {
	return CheckpointCost + objects*copyObjectCost + bytes*copyBytesCost/1000
}

// CostOfSending returns what it takes to send bytes of a checkpoint or a step to the hub.
func CostOfSending(bytes int64) int64 { return bytes * sendBytesCost / 1000 }

// CostOfFileCall returns what a member pays for leaving a change of a file to home. A member that is apart
// pays less, since its own system calls would go to home too.
func CostOfFileCall(bytes int64, isApart bool, processors, goroutines int64) int64 {
	cost := bytes * fileBytesCost / 1000
	if isApart {
		cost = cost/2 + fileCallCost/8
	} else {
		cost += fileCallCost
	}

	// The goroutine waits for that long, and idle processors do not make up for it.
	return cost * max(processors/goroutines, 1)
}

// CallsOfClient returns for how many calls a request or statement counts. Beside its call a member needs a checkpoint, and
// shares the arguments and the answer. A context that may be cancelled needs some tokens too.
func CallsOfClient(mayBeCancelled bool) int {
	if mayBeCancelled {
		return 2 * fileCallCost / CallCost
	}
	return fileCallCost / CallCost
}

// CostOfWritingBehind returns what a member that shares home's files pays for bytes which it could have written by itself.
func CostOfWritingBehind(bytes int64) int64 { return bytes * fileBytesCost / 1000 }

// A Weight is what a search has found so far behind a goroutine or a value.
type Weight struct {
	Objects, Bytes int64 // that would become shared
	Visits, Words  int64 // the objects that the search has visited, and the pointers in them
}

// AddMap adds the entries of a private map. An entry costs about half as much as an object.
func (w *Weight) AddMap(entries, bytesPerEntry int64) {
	w.Objects += entries / 2
	w.Bytes += entries * bytesPerEntry
}

// SearchTime returns what the search has taken.
func (w *Weight) SearchTime() int64 { return (w.Visits + w.Words/wordsPerObject) * searchCost }

// Cost returns what it takes to share the objects, or to find them if that is more.
func (w *Weight) Cost() int64 { return max(CostOfSharing(w.Objects, w.Bytes), w.SearchTime()) }
