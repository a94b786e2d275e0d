package proto

// The verbs of a tuple space. Package tuples has the encodings of queries and records, and says what
// each verb is answered.
const (
	VerbSpaceWrite     Verb = Verb(KindSpace)<<4 + iota // Val: records
	VerbSpaceFind                                       // Val: a query; A: 1 unless it only reads or counts; B: 1 fails instead of waiting; Key: TakeConfirmed makes a take a tuples.Receive
	VerbSpaceRemove                                     // A: the ID; B: the revision expected; 0: any
	VerbSpaceCancel                                     // A: the ID
	VerbSpaceReplace                                    // A, B: as for VerbSpaceRemove; Val: the new data
	VerbSpaceRenew                                      // A: the ID; B: time to live in ms
	VerbSpaceConfirm                                    // A: the ID; B: the revision of the claim
	VerbSpaceRelease                                    // A, B: as for VerbSpaceConfirm
	VerbSpaceExtend                                     // A, B: as for VerbSpaceConfirm; Val: the lease in ms, as a uvarint
	VerbSpaceWatch                                      // Val: a query; reports each change until VerbAbandon
	VerbSpaceUnreserve                                  // A: the number of the transaction
	IfSpaceAnswers                                      // Val: a query; A: the number of its matches; Key: their versions
	VerbSpaceReceived                                   // from LevelStrict on; Val: the versions of the entries of a tuples.Receive
)

// SpaceState describes a tuple space.
type SpaceState struct {
	Name     string `json:"name"`
	Entries  int    `json:"entries"` // without those that are claimed
	Claimed  int    `json:"claimed,omitempty"`
	Waiting  int    `json:"waiting,omitempty"` // queries that wait for a match
	Watchers int    `json:"watchers,omitempty"`
	Indexes  int    `json:"indexes,omitempty"` // of the hub that answers
	Bytes    int64  `json:"bytes"`             // of the JSON of Entries
}
