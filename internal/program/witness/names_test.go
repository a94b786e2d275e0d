package witness

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestChangeOf_NamesAsSettingsDo(t *testing.T) {
	for _, c := range []struct {
		step   protocol.PlaceStep
		want   Step
		remedy string
	}{
		{
			protocol.PlaceStep{Kind: protocol.PlaceVariable, Scope: "example.com/store/v2", Name: "items"},
			Step{Variable, "example.com/store/v2", "", "items"},
			"add store/v2.items to roots, and its lock if that is elsewhere",
		},
		{
			protocol.PlaceStep{Kind: protocol.PlaceOwnField, Scope: "main.server", Name: "cache"},
			Step{Field, "main", "server", "cache"},
			"add main.server.cache to shared",
		},
		{
			protocol.PlaceStep{Kind: protocol.PlaceCaptured, Scope: "main.main.func_0123abcd_1of2", Name: "count"},
			Step{Captured, "main", "main", "count"},
			"add main.main.count to roots, and its lock if that is elsewhere",
		},
		{
			protocol.PlaceStep{Kind: protocol.PlaceLocal, Scope: "example.com/feed%2ev1.(*Feed[go.shape.[]a/b.c]).run.func1.2", Name: "events"},
			Step{Local, "example.com/feed.v1", "Feed.run", "events"},
			"a goroutine keeps it; `distgear init -print -test COMMAND` finds the settings for it",
		},
	} {
		change := changeOf([]protocol.PlaceStep{c.step})
		if change.Place() != c.want || change.Remedy() != c.remedy {
			t.Errorf("%+v becomes %+v, with the remedy %q", c.step, change.Place(), change.Remedy())
		}
	}
}

func TestChange_IsListed(t *testing.T) {
	change := Change{Path: []Step{{Variable, "example.com/app/api", "", "cache"}, {Field, "example.com/go-lru/v2", "Cache", "items"}}}
	for entry, want := range map[string]bool{
		"api.cache": true, "app/api.cache": true, "lru.Cache.items": true, "go-lru/v2.Cache.items": true,
		"main.cache": false, "api.Cache.items": false, "lru.items": false, "api.cached": false, "pi.cache": false,
	} {
		if got := change.IsListed([]string{entry}); got != want {
			t.Errorf("IsListed(%q) = %v", entry, got)
		}
	}
}
