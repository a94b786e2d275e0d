package proto

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// A of VerbTaskOperate, for pauses and deletions. Below LevelChecks they are answered Refused or Invalid.
const (
	// OperatorPause begins the Pause in Val, for RunsExecutor. Answer: OK, where Num is 0 if its target was paused
	// already; or Refused if there are MaxPauses.
	OperatorPause = 96 + iota

	// OperatorResume ends the pause that has the target of the one in Val. Answer: OK, where Num is 0 if there is none.
	OperatorResume

	// OperatorDelete deletes the ended task or run whose ID is Key, and those descendants of the run whose IDs are in
	// Val, each with its length. B: the Delete… flags, and above them the Page.SearchedAt of the search for the
	// descendants, or 0. Answer: OK, where Num is how many were there. Or Refused, where Val is the reason for people;
	// if that is only a list of ended forks, Key has their IDs in the same form. Or Refused with a Num of 1, if one of
	// the runs has ended after the search.
	OperatorDelete

	// OperatorErase asks the hubs to erase from their files what the state no longer has. Answer: OK.
	OperatorErase
)

// The flags in B of OperatorDelete.
const (
	DeleteDryRun      = 1 << iota // only check
	DeleteKeepsRoot               // further descendants follow
	DeleteDespiteFork             // forks that have ended do not keep a run
)

// DeleteFlagBits is how many bits of B are flags.
const DeleteFlagBits = 8

// AuxPauses is Aux of the output that gives an owner of runs the targets of all pauses, in Val. It follows each change,
// and the owner's first offer if there are pauses.
const AuxPauses = 96

// MaxPauses is how many pauses there may be. Their targets must fit into one output.
const MaxPauses = 500

// A Pause holds back durable runs, their steps, or durable tasks.
type Pause struct {
	runlog.PauseTarget

	Reason string `json:"reason,omitempty"`
	By     string `json:"by,omitempty"`
	Since  int64  `json:"since,omitempty"` // ms since 1970; the ledger sets it

	Waiting int `json:"waiting,omitempty"` // in a page: the runs and tasks that it holds back now
}

// AppendPause appends a pause, without Waiting.
func AppendPause(b []byte, p *Pause) []byte {
	b = binenc.AppendBytes(binenc.AppendBytes(runlog.AppendPauseTarget(b, p.PauseTarget), p.Reason), p.By)
	return binary.AppendUvarint(b, uint64(p.Since))
}

// ParsePause is the inverse of AppendPause.
func ParsePause(b []byte) (p Pause, ok bool) {
	r := binenc.NewReader(b)
	p = Pause{PauseTarget: runlog.ReadPauseTarget(&r), Reason: r.Text(), By: r.Text(), Since: r.Int()}
	return p, r.End() && p.IsValid()
}

// QueryPauses asks for Page.Pauses. Query.After continues the list.
const QueryPauses = "pauses"

// PausesPage is the answer to QueryPauses.
type PausesPage struct {
	Pauses []Pause `json:"pauses,omitempty"` // with Query.Target, only the pause of that
	Total  int     `json:"total,omitempty"`  // of all pauses

	Erasure Erasure `json:"erasure,omitzero"` // for doctor, which thus needs no further query

	// These describe Query.Target, paused or not.
	Waiting     int      `json:"waiting,omitempty"`
	UnknownName bool     `json:"unknown_name,omitempty"` // the cluster knows no such durable event, or action
	Similar     []string `json:"similar,omitempty"`      // the known names that the user may have meant
	UnusedKey   bool     `json:"unused_key,omitempty"`   // no run or task in the hub's memory has the key
}

// The tags of an erasure.
const (
	TagErasure = 40 + iota // snapshots: an Erasure
	TagErased              // EntryCluster: the log has nothing that was deleted up to this Erasure.Latest
	TagPadding             // EntryCluster: bytes that only take up space in the log
)

// Erasure describes the deletions whose data the log may still hold. The times are in ms since 1970.
type Erasure struct {
	Oldest int64 `json:"oldest,omitempty"` // none was earlier; 0: there is none
	Latest int64 `json:"latest,omitempty"` // each deletion has a later time than the one before
}

// AppendErasure appends the field of an erasure to an extension, unless nothing was ever deleted.
func AppendErasure(extension []byte, e Erasure) []byte {
	if e == (Erasure{}) {
		return extension
	}
	return binenc.AppendField(extension, TagErasure, binary.AppendUvarint(binary.AppendUvarint(nil, uint64(e.Oldest)), uint64(e.Latest)))
}

// ErasureField is the inverse of AppendErasure.
func ErasureField(extension []byte) (e Erasure, ok bool) {
	field, ok := binenc.Field(extension, TagErasure)
	r := binenc.NewReader(field)
	return Erasure{Oldest: r.Int(), Latest: r.Int()}, ok
}

// AppendErased appends an EntryCluster with TagErased.
func AppendErased(b []byte, upTo int64) []byte {
	return binenc.AppendUintField(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), TagErased, uint64(upTo))
}

// AppendPadding appends an EntryCluster that changes nothing.
func AppendPadding(b, padding []byte) []byte {
	return binenc.AppendField(AppendEntry(b, &Entry{Type: EntryCluster, Session: NoSession}), TagPadding, padding)
}
