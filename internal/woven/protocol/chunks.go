package protocol

// This file is the language of a process's second socket, over which it fetches the chunks of lazy
// arrays. A signal handler speaks it, so all has a fixed size. Numbers have their least significant
// byte first.
//
// A request is the ID of an array (8 bytes), the number of a chunk (4), a count of chunks (1), none of
// which the process has, and the generation of its copy (3). The answer has for each chunk a length
// (4 bytes) and so many bytes; the rest of the chunk is zero. From then on, the process's link carries
// the changes of these chunks.
//
// The generation is the number of times that RecordDropEnd preceded the copy's declaration on the link.
// A system call may fetch for a copy that the program no longer reaches, while the hub has already dropped
// it and declared the next. Such a request gets zeroes, and has no effect.
//
// Requests are outside the hub's one order, and wait for nothing on the link: its reader may be
// waiting for the thread that has asked. A process may send a few requests at once, and gets the answers in order.

const (
	// ChunkSize is the unit, in bytes, in which a process holds a lazy array.
	ChunkSize = 256 << 10

	// MostChunks is the greatest count of a request.
	MostChunks = 8

	// Generations is the number at which generations begin again with 0.
	Generations = 1 << 24

	// FetchSize is the size of a request, in bytes.
	FetchSize = 16

	// NoChunk stands in place of the first length, as the whole answer, if the run has ended, or the process is out of it.
	NoChunk = 1<<32 - 1
)
