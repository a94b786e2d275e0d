package member

// This file tells the hub how much of the program's memory is where.

import "internal/distgear/protocol"

const reportEvery = 1000 * millisecond

var (
	usage      protocol.Usage // Faults is counted where they happen; reportUsage fills in the rest
	reported   protocol.Usage
	reportedAt int64
)

// reportUsage runs on the link's goroutine at home. It sends a report if one is due and has news.
func reportUsage(now int64) {
	if now < reportedAt+reportEvery {
		return
	}
	reportedAt = now

	collectionUsage(&usage)
	if !gate.hidden { // otherwise the last numbers stand
		usage.PagedMaps = uint64(len(resident.maps))
		usage.Resident, usage.Evicted = countEntries()
	}
	if usage != reported {
		reported = usage
		send(&protocol.Message{Kind: protocol.Report, Body: usage.Append(nil)})
	}
}

func countEntries() (inMemory, evicted uint64) {
	for _, r := range resident.maps {
		inMemory += uint64(r.count)
		evicted += r.evicted
	}
	return inMemory, evicted
}
