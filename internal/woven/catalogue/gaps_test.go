package catalogue

import (
	"strings"
	"testing"
)

func TestFindGap(t *testing.T) {
	const cache = "lru.Cache[int,int]"
	size, hits, late := Field{"size", "int32"}, Field{"hits", "int32"}, Field{"late", "string"}
	c := withTypes(t, structOf(cache, size, hits, Field{"old", "int32"}))
	c.Add(OfGap.Note("lru.Cache.hits", "").Entry())
	c.Add(OfGap.Note("lru.Cache.old", "").Entry())
	c.Add(Fact{Dropped, "lru.Cache.old", "int32"}.Entry())
	c.Add(LateFieldNote(cache, late).Entry())

	for _, test := range []struct {
		owner string
		field Field
		want  Gap
	}{
		{cache, size, Gap{}},
		{cache, late, Gap{}},
		{"lru.Entry", size, Gap{}},
		{cache, hits, Gap{Name: "lru.Cache.hits"}},
		{cache, Field{"old", "int32"}, Gap{Name: "lru.Cache.old", IsDropped: true}},
		{cache, Field{"misses", "int32"}, Gap{Name: "lru.Cache.misses", IsNew: true}},
	} {
		if got, isGap := c.FindGap(test.owner, test.field); isGap != (test.want != Gap{}) || isGap && got != test.want {
			t.Errorf("%s.%s: got %+v, %v; want %+v", test.owner, test.field.Name, got, isGap, test.want)
		}
	}
}

func TestGap_Verdicts(t *testing.T) {
	listed := []string{"lru.Cache.note"}
	for name, test := range map[string]struct {
		Gap
		Rules

		conflict, warning string
	}{
		"number":           {Gap: Gap{IsNew: true}, warning: "is new, and stored values have a zero"},
		"added number":     {Gap: Gap{IsNew: true}, Rules: Rules{Added: listed}},
		"foreign":          {Gap: Gap{IsNew: true, IsForeign: true}, conflict: "lru.Cache.note is new, and its module may not expect"},
		"added foreign":    {Gap: Gap{IsNew: true, IsForeign: true}, Rules: Rules{Added: listed}},
		"map":              {Gap: Gap{IsNew: true, Map: "a nil map"}, conflict: "list it in empty:"},
		"empty map":        {Gap: Gap{IsNew: true, IsForeign: true, Map: "a nil map"}, Rules: Rules{Empty: listed}},
		"added map":        {Gap: Gap{IsNew: true, Map: "a nil map"}, Rules: Rules{Added: listed}},
		"empty with more":  {Gap: Gap{IsNew: true, Map: "a nil map", Reference: "a nil pointer"}, Rules: Rules{Empty: listed}, conflict: "a nil pointer"},
		"rollback":         {Gap: Gap{IsDropped: true}, conflict: "a zero there; list it in added:"},
		"added rollback":   {Gap: Gap{IsDropped: true}, Rules: Rules{Added: listed}},
		"beside an older":  {warning: "a build without example.com/lru.Cache.note has stored values"},
		"foreign rollback": {Gap: Gap{IsForeign: true}, conflict: "state import"},
	} {
		test.Name = "example.com/lru.Cache.note"
		got, want := test.Conflict(&test.Rules), test.conflict
		if got == "" && want == "" {
			got, want = test.Warning(&test.Rules), test.warning
		}
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
