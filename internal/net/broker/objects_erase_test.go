package broker

import (
	"context"
	"strings"
	"testing"
)

func TestObjects_ARemovalSparesALaterObjectOfTheName(t *testing.T) {
	t.Parallel()
	_, c := startStore(t, ServerConfig{Tier: Sync, Dir: t.TempDir()})
	openLog(t, c, LogConfig{})
	o, ctx := c.Objects("log"), t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(name string) ObjectInfo {
		t.Helper()
		check(o.Put(ctx, name, []byte("value")))
		all, err := o.List(ctx)
		check(err)
		return all[0]
	}

	for _, name := range []string{"short", strings.Repeat("long", 8<<10)} {
		for _, remove := range []func(context.Context, ObjectInfo) error{o.DeleteListed, o.Erase} {
			earlier, later := put(name), put(name)
			check(remove(ctx, earlier))
			_, err := o.Get(ctx, name)
			check(err)

			check(remove(ctx, later))
			stream, err := o.js.Stream(ctx, ObjectStream("log"))
			check(err)
			if left := stream.CachedInfo().State.Msgs; left != 0 {
				t.Fatalf("%d messages are left", left)
			}
		}
	}
}
