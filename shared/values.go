package shared

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// ErrNoObject means that the object which Values, Messages or CommitJSON was asked for does not exist.
var ErrNoObject = objects.ErrNoObject

// A ValueInfo shows an entry of a Map, an item of a Queue or a message of a Topic, whatever its type.
//
// Binary data is in base64, and a key or value above 16 KiB is the string "(large)". In a process
// that is alone, a value with pointers, slices or maps is a string that names its type.
type ValueInfo struct {
	Key    json.RawMessage `json:"key,omitempty"` // of an entry
	Number uint64          `json:"number"`        // revision of an entry, position of an item from 1, or number of a message
	Value  json.RawMessage `json:"value,omitempty"`
	Size   int             `json:"size"` // bytes of the encoded value
}

// A ValuePage is a part of the values of an object. A short or empty page need not be the last.
type ValuePage struct {
	Kind   string      `json:"kind"` // of the object
	Values []ValueInfo `json:"values"`
	Next   string      `json:"next,omitempty"` // "after" for the next page; empty on the last one

	Examined int `json:"examined,omitempty"` // by SearchKeys: the entries that it has looked at for this page
}

// Values returns up to limit values of the named object, without opening or changing it: the entries
// of a Map in no particular order, the items of a Queue from its front, or the entries of a
// tuple space, numbered by their IDs. Other objects have none.
// after is empty, or the Next of the previous page. The object may change between pages.
func Values(ctx context.Context, n *distgear.Node, name, after string, limit int) (ValuePage, error) {
	return SearchKeys(ctx, n, name, "", after, limit)
}

// SearchKeys is [Values] for the entries of a Map whose keys contain text, in any case. A key is searched as its JSON,
// without escapes. Each page looks at a few thousand entries, so it may be empty although matches follow. An empty
// text matches all values. The error is [distgear.ErrInvalid] if the object is not a map, or the hub cannot search.
func SearchKeys(ctx context.Context, n *distgear.Node, name, text, after string, limit int) (ValuePage, error) {
	if len(text) > status.LongestSearch {
		return ValuePage{}, fmt.Errorf("%w: the text to search for has %d bytes, and %d are allowed", distgear.ErrInvalid, len(text), status.LongestSearch)
	}
	if _, err := strconv.ParseUint(after, 10, 64); err != nil && after != "" {
		return ValuePage{}, fmt.Errorf("%w: %q does not come from a previous page", distgear.ErrInvalid, after)
	}
	if limit <= 0 {
		return ValuePage{}, fmt.Errorf("%w: a page of %d values", distgear.ErrInvalid, limit)
	}

	q := proto.Query{What: proto.QueryValues, ID: name, After: after, Limit: limit, Text: text}
	in, err := inspect(ctx, n, q)
	if err != nil {
		return ValuePage{}, err
	}
	if len(in.Page.Objects) == 0 {
		return ValuePage{}, fmt.Errorf("%w: %q", ErrNoObject, name)
	}

	if nodeapi.Of(n).Ledger.Alone() { // its ledger knows only the name
		for _, v := range nodeapi.Of(n).Values() {
			if object, ok := v.(valuePager); ok {
				object.PageValues(&in.Page, q)
			}
		}
	}

	switch kind := in.Page.Objects[0].Kind; {
	case text != "" && kind != proto.KindMap.String():
		return ValuePage{}, fmt.Errorf("%w: %q is a %s, and only a map has keys to search", distgear.ErrInvalid, name, kind)
	case text != "" && !in.Page.Searched:
		return ValuePage{}, fmt.Errorf("%w: the hub runs a release that cannot search keys: upgrade it", distgear.ErrInvalid)
	default:
		return ValuePage{kind, convert(in.Page.Values, valueInfoOf), in.Page.Next, in.Page.Examined}, nil
	}
}

// A valuePager is an object that keeps its own values in a process that is alone.
type valuePager interface {
	PageValues(p *proto.Page, q proto.Query)
}

// Messages subscribes to an existing Topic of any type. It yields a zero ValueInfo once it has
// subscribed, and then each message. It counts as a subscriber until the loop ends, and the node
// as a user of the topic until it leaves. The iterator ends after it has yielded an error; see
// [Subscription.Next].
func Messages(ctx context.Context, n *distgear.Node, topic string) iter.Seq2[ValueInfo, error] {
	return func(yield func(ValueInfo, error) bool) {
		s, err := subscribeIfExists(ctx, n, topic)
		if err != nil {
			yield(ValueInfo{}, err)
			return
		}
		defer s.Close()

		for info := (ValueInfo{}); yield(info, nil); {
			m, err := s.sub.Next(ctx)
			if err != nil {
				yield(ValueInfo{}, err)
				return
			}

			if m.X != nil {
				m.Val = objects.EncodeLocal(s.base, m.X)
			}
			info = valueInfoOf(&proto.ValueState{Number: m.Number, Val: m.Val, Size: len(m.Val)})
		}
	}
}

// subscribeIfExists looks the topic up first, because Subscribe would create it.
func subscribeIfExists(ctx context.Context, n *distgear.Node, topic string) (*Subscription[json.RawMessage], error) {
	page, err := Values(ctx, n, topic, "", 1)
	if err != nil {
		return nil, err
	}
	if page.Kind != proto.KindTopic.String() {
		return nil, fmt.Errorf("%w: %q is a %s, not a topic", ErrNoObject, topic, page.Kind)
	}
	return NewTopic[json.RawMessage](n, topic).Subscribe(ctx, 0)
}

func valueInfoOf(v *proto.ValueState) ValueInfo {
	info := ValueInfo{codec.Show(v.Key, proto.MaxShownBytes), v.Number, codec.Show(v.Val, proto.MaxShownBytes), v.Size}
	if v.Size > proto.MaxShownBytes {
		info.Value = json.RawMessage(codec.Large)
	}
	return info
}
