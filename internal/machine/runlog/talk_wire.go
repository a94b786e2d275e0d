package runlog

import (
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A Message is a signal with an ID, or a request that concerns the reply to one.
type Message struct {
	Name  string
	Value []byte
	ID    string

	// Sums are those of the value, if the sender has chosen the ID. They need proto.LevelStrict.
	Sums taskqueue.Sums

	// Ticket, unless it is 0, makes the sender wait for the reply: see Asker.
	Ticket uint64

	// Run and Signal are the numbers of a signal that the ledger has accepted. They replace Name, Value and ID.
	Run, Signal uint64
}

// AppendMessage appends a message.
func AppendMessage(b []byte, m *Message) []byte {
	b = binenc.AppendBytes(binenc.AppendBytes(binenc.AppendBytes(b, m.Name), m.Value), m.ID)
	b = appendNumbers(b, m.Ticket, m.Run, m.Signal)
	if m.Sums != "" {
		b = taskqueue.AppendSums(b, m.Sums)
	}
	return b
}

// ParseMessage is the inverse of AppendMessage. The value points into b.
func ParseMessage(b []byte) (m Message, ok bool) {
	r := binenc.NewReader(b)
	m = Message{Name: r.Text(), Value: r.Bytes(), ID: r.Text(), Ticket: r.Uvarint(), Run: r.Uvarint(), Signal: r.Uvarint()}
	if len(r.Rest()) > 0 {
		if m.Sums = taskqueue.Sums(r.Text()); m.Sums == "" {
			r.Fail()
		}
	}
	return m, r.End() && IsUserSignal(m.Name) && m.Sums.IsValid()
}

// EntryTalk is what an entry says beyond an Entry. It needs proto.LevelWorkflows.
type EntryTalk struct {
	Status       []byte
	StatusNumber uint64 // 0: the status stays

	Received []uint64 // those of Entry.TakenSignals to which the handler can reply
	Replies  []Reply

	Requests Requests // empty: they stay

	// Continues ends the round, instead of what Entry.Reason says.
	Continues   bool
	NextInput   []byte
	NextVersion uint64
}

// A Reply is a handler's answer to a signal.
type Reply struct {
	Signal uint64
	Report []byte // not empty
}

// The tags of an encoded EntryTalk. They are in the log.
const (
	tagEntryStatus = 20 + iota
	tagEntryReceived
	tagEntryReplies
	tagEntryNext
)

// Extension returns the encoded fields, or nil for the zero value.
func (t *EntryTalk) Extension() (b []byte) {
	if t.StatusNumber != 0 {
		b = binenc.AppendField(b, tagEntryStatus, append(appendNumbers(nil, t.StatusNumber), t.Status...))
	}
	if len(t.Received) > 0 {
		b = binenc.AppendField(b, tagEntryReceived, appendNumbers(nil, t.Received...))
	}

	var replies []byte
	for _, reply := range t.Replies {
		replies = binenc.AppendBytes(appendNumbers(replies, reply.Signal), reply.Report)
	}
	if replies != nil {
		b = binenc.AppendField(b, tagEntryReplies, replies)
	}

	b = appendRequests(b, tagRequests, t.Requests)
	if t.Continues {
		b = binenc.AppendField(b, tagEntryNext, append(appendNumbers(nil, t.NextVersion), t.NextInput...))
	}
	return b
}

// ParseEntryTalk is the inverse of Extension. Its byte slices point into the extension.
func ParseEntryTalk(extension []byte) (t EntryTalk) {
	if x := fieldReader(extension, tagEntryStatus); hasMore(&x) {
		t.StatusNumber = x.Uvarint()
		t.Status = x.Rest()
	}
	for x := fieldReader(extension, tagEntryReceived); hasMore(&x); {
		t.Received = append(t.Received, x.Uvarint())
	}
	for x := fieldReader(extension, tagEntryReplies); hasMore(&x); {
		t.Replies = append(t.Replies, Reply{Signal: x.Uvarint(), Report: x.Bytes()})
	}
	t.Requests = requestsField(extension, tagRequests)
	if x := fieldReader(extension, tagEntryNext); hasMore(&x) {
		t.Continues, t.NextVersion = true, x.Uvarint()
		t.NextInput = x.Rest()
	}
	return t
}

// AppendViewExtension appends an extension to the result of AppendUntaken, where older nodes do not look.
func AppendViewExtension(untaken, extension []byte) []byte {
	if len(extension) > 0 && len(untaken) == 0 {
		untaken = appendSignals(nil, nil)
	}
	return append(untaken, extension...)
}

// ViewExtension returns what AppendViewExtension has appended.
func ViewExtension(untaken []byte) []byte {
	r := binenc.NewReader(untaken)
	readSignals(&r)
	return r.Rest()
}
