package membership

import "github.com/distgear/distgear/internal/net/membership/members"

// KindLeaving is the only kind that a draining node announces if it handles events that are not durable. The node
// takes no new runs, but still has its old ones, and its running work may begin more.
const KindLeaving = "_leaving"

// KindOrdinaryEvents is announced by any other node that handles such events. So the rivals for this kind are all members
// that may have a run of one.
const KindOrdinaryEvents = "_ordinary"

// Rivals returns the members that may have or begin runs of an event that is not durable: those that handle it, also
// if they are suspect, and those that announce KindLeaving. The caller must not modify the slice.
//
// A member is a rival without a gap from the change that shows its kind until its session ends.
func (v *View) Rivals(event string) []*members.Member {
	if rivals, ok := v.rivals.Load(event); ok {
		return rivals.([]*members.Member)
	}

	var rivals []*members.Member
	for _, m := range v.sorted {
		if (m.State == members.Alive || m.State == members.Suspect) && (sortedHas(m.Kinds, event) || sortedHas(m.Kinds, KindLeaving)) {
			rivals = append(rivals, m)
		}
	}
	v.rivals.Store(event, rivals)
	return rivals
}
