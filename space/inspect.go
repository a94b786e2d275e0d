package space

import (
	"context"
	"iter"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// An Info describes a space as the hub knows it.
type Info struct {
	Name     string `json:"name"`
	Entries  int    `json:"entries"`  // without those that are claimed
	Claimed  int    `json:"claimed"`  // entries that workers have
	Waiting  int    `json:"waiting"`  // callers that wait for a match
	Watchers int    `json:"watchers"` // watches that are registered
	Indexes  int    `json:"indexes"`  // that the responding hub has made
	Bytes    int64  `json:"bytes"`    // of the JSON of Entries
}

// Spaces returns an iterator over the spaces whose names begin with prefix, sorted by name. It opens none
// of them.
//
// It asks the hub for one page after the other, and the spaces may change between pages. The iterator ends
// after it has yielded an error.
func Spaces(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[Info, error] {
	return func(yield func(Info, error) bool) {
		for q := (proto.Query{What: proto.QuerySpaces, Prefix: prefix}); ctx.Err() == nil; {
			in, err := nodeapi.Of(n).Inspect(ctx, q)
			if err != nil {
				yield(Info{}, err)
				return
			}

			for _, s := range in.Page.Spaces {
				if !yield(Info{s.Name, s.Entries, s.Claimed, s.Waiting, s.Watchers, s.Indexes, s.Bytes}, nil) {
					return
				}
			}
			if q.After = in.Page.Next; q.After == "" {
				return
			}
		}
		yield(Info{}, context.Cause(ctx))
	}
}
