package nodeapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/seal"
)

// SealingKey returns the key for the values that this node gives to the ledger, or nil if they stay plain.
// A node whose keys begin with "none" seals as soon as another does: all nodes have the key by then.
func (n *Node) SealingKey() *seal.Key {
	if k := n.Keys.First(); k != nil || n.Keys == nil || !n.OthersSeal() {
		return k
	}
	return n.Keys.Any()
}

// OthersSeal reports whether a live member sends no plain values.
func (n *Node) OthersSeal() bool {
	return n.MembersHandling != nil && len(n.MembersHandling(sealed.KindSeals)) > 0
}

// KeyForWork returns SealingKey for new work that the members with a kind will do. Its error is that of CheckPlain.
func (n *Node) KeyForWork(kind string) (*seal.Key, error) {
	if k := n.SealingKey(); k != nil {
		return k, nil
	}
	return nil, n.CheckPlain(kind)
}

// CheckPlain returns an error if this node has no key, and all members that handle a kind seal.
func (n *Node) CheckPlain(kind string) error {
	if n.Keys.Any() != nil || !n.OthersSeal() {
		return nil
	}

	handlers := n.MembersHandling(kind)
	if len(handlers) == 0 || slices.ContainsFunc(handlers, func(m *members.Member) bool { return !m.Handles(sealed.KindSeals) }) {
		return nil
	}
	return n.PlainError(fmt.Sprintf("the nodes that handle %q encrypt their values", kind))
}

// PlainError returns the error for a value that this node has not sent because it cannot seal.
func (n *Node) PlainError(why string) error {
	return fmt.Errorf("%w: %w: %s, and node %s has no key: give it DISTGEAR_ENCRYPTION_KEYS, or use a node that has them",
		fault.ErrInvalid, fault.ErrSealed, why, n.Name)
}

// MaySendTo reports whether a member has the key that this node seals with, if there is one.
func (n *Node) MaySendTo(m *members.Member) bool {
	k := n.Keys.First()
	return k == nil || m.Handles(k.Label())
}

// HandlesWithKeys reports whether a live member has a kind and all the keys.
func (n *Node) HandlesWithKeys(kind string, ids []sealed.KeyID) bool {
	return slices.ContainsFunc(n.LiveMembers(), func(m *members.Member) bool {
		return m.Handles(kind) && !slices.ContainsFunc(ids, func(id sealed.KeyID) bool { return !m.Handles(id.Label()) })
	})
}

// WithKeyLabels returns the labels of an offer to the ledger with those of this node's keys. It does not change labels.
func (n *Node) WithKeyLabels(labels map[string]string) map[string]string {
	keys := n.Keys.Labels()
	if keys == nil {
		return labels
	}

	all := map[string]string{}
	maps.Copy(all, labels)
	for _, label := range keys {
		all[label] = ""
	}
	return all
}

// OpenTexts opens the texts of errors in a page of the ledger.
func (n *Node) OpenTexts(p *proto.Page) {
	for i := range p.Tasks {
		t := &p.Tasks[i]
		t.Reason, t.Message = n.Keys.OpenText(t.Reason), n.Keys.OpenText(t.Message)
		for j := range t.History {
			t.History[j].Message = n.Keys.OpenText(t.History[j].Message)
		}
	}

	for i := range p.Executors {
		failed := p.Executors[i].LastFailed
		for j := range failed {
			failed[j].Message = n.Keys.OpenText(failed[j].Message)
		}
	}
}
