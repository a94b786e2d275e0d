package members

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/sealed"
)

// Decisions is a batch of a Machine's effects, as the ledger stores it and a Roster applies it.
type Decisions struct {
	Changes []Changed     `json:"changes,omitempty"`
	Told    []LossSettled `json:"told,omitempty"`
}

// Roster is the replicated part of membership: the view, built from its changes, and all else that
// another Machine needs to take over. The zero value has no members. It is not safe for concurrent
// use.
type Roster struct {
	version     uint64
	incarnation uint64             // highest one seen
	lives       map[uint64]Changed // the last change of each life
	losses      []Member           // members whose loss event is pending
	recent      []Changed          // the latest changes, for Since
	weight      int                // of recent
	holders     holders

	hasWork func(handlers []string) bool // see KeepHolders; nil: none are kept
}

const (
	maxRecent       = 128       // changes kept for nodes that have missed some
	maxRecentWeight = 256 << 10 // bytes, by Changed.Weight
)

var errMalformedRoster = errors.New("members: malformed roster")

// Version returns the number of the last change, or 0 if there was none.
func (r *Roster) Version() uint64 { return r.version }

// Len returns the number of remembered sessions.
func (r *Roster) Len() int { return len(r.lives) }

// KeepHolders makes the changes that follow record who gives up a name. hasWork is Config.HasWork, and is not part of
// the state.
func (r *Roster) KeepHolders(hasWork func(handlers []string) bool) { r.hasWork = hasWork }

// Apply applies decisions. It skips changes that are malformed or out of sequence, and does not keep
// loads.
func (r *Roster) Apply(d *Decisions) {
	for _, c := range d.Changes {
		if r.version != 0 && c.Version != r.version+1 || c.Version == 0 ||
			c.Member.Life == 0 || !c.Member.State.Live() && !c.Member.State.Over() {
			continue
		}
		c.Member.Load = Load{}
		r.applyChange(&c)
		r.appendRecent(&c)
	}

	for _, t := range d.Told {
		r.losses = slices.DeleteFunc(r.losses, func(m Member) bool { return m.Life == t.Life && m.Incarnation == t.Incarnation })
	}
}

func (r *Roster) applyChange(c *Changed) {
	m := &c.Member
	r.version, r.incarnation = c.Version, max(r.incarnation, m.Incarnation)
	if c.Dropped {
		delete(r.lives, m.Life)
		return
	}

	if before := r.lives[m.Life].Member; r.hasWork != nil {
		r.holders = r.holders.noteChange(&before, m, r.hasWork)
	}
	if r.lives == nil {
		r.lives = make(map[uint64]Changed)
	}
	r.lives[m.Life] = *c
	if c.Untold {
		r.losses = append(r.losses, *m)
	}
}

// appendRecent adds a change to recent, and drops the oldest changes that exceed the limits.
func (r *Roster) appendRecent(c *Changed) {
	r.recent = append(r.recent, *c)
	r.weight += c.Weight()

	drop := 0
	for ; len(r.recent)-drop > maxRecent || r.weight > maxRecentWeight && drop < len(r.recent); drop++ {
		r.weight -= r.recent[drop].Weight()
	}
	r.recent = slices.Delete(r.recent, 0, drop)
}

// Weight estimates the bytes of a change.
func (c *Changed) Weight() int {
	n := 512 + 32*len(c.Member.Load.Kinds) + len(c.Member.Reason)
	for _, k := range c.Member.Kinds {
		n += len(k) + 3
	}
	for k, v := range c.Member.Labels {
		n += len(k) + len(v) + 6
	}
	return n
}

// Since returns the changes after a version, if all of them are remembered.
func (r *Roster) Since(version uint64) ([]Changed, bool) {
	if version == r.version {
		return nil, true
	}

	i := slices.IndexFunc(r.recent, func(c Changed) bool { return c.Version == version+1 })
	if i < 0 {
		return nil, false
	}
	return slices.Clone(r.recent[i:]), true
}

// Member returns the session of a life, if it is remembered.
func (r *Roster) Member(life uint64) (Member, bool) {
	c, ok := r.lives[life]
	return c.Member, ok
}

// Serves reports whether a member that is alive handles a kind, and has labels of the form "key=value".
func (r *Roster) Serves(kind string, labels []string) bool {
	for _, c := range r.lives {
		lacks := func(label string) bool {
			if _, isKey := sealed.ParseLabel(label); isKey { // keys may change, so members announce them as kinds
				return !c.Member.Handles(label)
			}
			key, want, _ := strings.Cut(label, "=")
			value, ok := c.Member.Labels[key]
			return !ok || value != want
		}
		if c.Member.State == Alive && c.Member.Handles(kind) && !slices.ContainsFunc(labels, lacks) {
			return true
		}
	}
	return false
}

// HasOlderHandler reports whether a member that is alive handles a kind, and predates retention.
func (r *Roster) HasOlderHandler(kind string) bool {
	for _, c := range r.lives {
		if c.Member.State == Alive && c.Member.PredatesRetention() && c.Member.Handles(kind) {
			return true
		}
	}
	return false
}

// Members returns all remembered sessions, sorted by incarnation.
func (r *Roster) Members() []Member {
	all := make([]Member, 0, len(r.lives))
	for _, c := range r.sorted() {
		all = append(all, c.Member)
	}
	return all
}

func (r *Roster) sorted() []Changed {
	all := make([]Changed, 0, len(r.lives))
	for _, c := range r.lives {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b Changed) int {
		return cmp.Or(cmp.Compare(a.Member.Incarnation, b.Member.Incarnation), cmp.Compare(a.Member.Life, b.Member.Life))
	})
	return all
}

// Clone returns an independent copy.
func (r *Roster) Clone() *Roster {
	c := *r
	c.hasWork = nil // it reads the state of the original's host
	c.lives = make(map[uint64]Changed, len(r.lives))
	for life, m := range r.lives {
		c.lives[life] = m
	}
	c.losses, c.recent, c.holders = slices.Clone(r.losses), slices.Clone(r.recent), maps.Clone(r.holders)
	return &c
}

// rosterJSON is the stored form of a Roster. It is JSON because members are sent as JSON anyway.
type rosterJSON struct {
	Version     uint64    `json:"version"`
	Incarnation uint64    `json:"incarnation"`
	Lives       []Changed `json:"lives,omitempty"`
	Losses      []Member  `json:"losses,omitempty"`
	Recent      []Changed `json:"recent,omitempty"`
	Holders     holders   `json:"holders,omitempty"`
}

// AppendBinary appends the encoding that Restore reads, which is empty before the first change. Equal
// rosters give equal bytes.
func (r *Roster) AppendBinary(b []byte) []byte {
	if r.version == 0 {
		return b
	}

	data, err := json.Marshal(rosterJSON{r.version, r.incarnation, r.sorted(), r.losses, r.recent, r.holders})
	if err != nil {
		panic("members: a roster of what was JSON is not JSON: " + err.Error())
	}
	return append(b, data...)
}

// Restore replaces the roster with an encoded one. After an error the roster is empty.
func (r *Roster) Restore(b []byte) error {
	*r = Roster{}
	if len(b) == 0 {
		return nil
	}

	var stored rosterJSON
	if json.Unmarshal(b, &stored) != nil || stored.Version == 0 {
		return errMalformedRoster
	}

	n := Roster{
		version:     stored.Version,
		incarnation: stored.Incarnation,
		losses:      stored.Losses,
		recent:      stored.Recent,
		holders:     stored.Holders,
		lives:       make(map[uint64]Changed, len(stored.Lives)),
	}
	for _, c := range stored.Lives {
		if m := &c.Member; n.lives[m.Life].Version != 0 || c.Version == 0 || c.Version > stored.Version ||
			m.Life == 0 || !m.State.Live() && !m.State.Over() {
			return errMalformedRoster
		}
		n.lives[c.Member.Life] = c
	}
	for i := range n.recent {
		n.weight += n.recent[i].Weight()
	}

	*r = n
	return nil
}

// FromRoster returns a machine that continues from a roster. All members count as just heard, and the
// next Tick raises the pending events again. With an empty roster, FromRoster is New.
func FromRoster(cfg Config, now time.Time, r *Roster) *Machine {
	m := New(cfg, now)
	if r.version == 0 {
		return m
	}

	m.restored, m.version, m.incarnation, m.holders = true, r.version, r.incarnation, maps.Clone(r.holders)
	for _, c := range r.sorted() {
		rec := &record{
			member:     c.Member,
			heardAt:    m.cfg.Grace,
			rev:        c.Rev,
			initRaised: c.Asked,
			admitted:   c.Member.State == Alive || c.Member.State == Suspect,
		}
		m.addRecord(rec)
	}

	for _, rec := range m.records {
		rec.initJob.open = rec.member.State == Joining && !m.waitsForName(rec)
	}
	for _, l := range r.losses {
		m.losses = append(m.losses, &loss{member: l})
	}
	return m
}
