package catalogue

import (
	"strings"
	"testing"
)

// constantsOf takes constants such as "admin 0 niv", with all their traits. The value of a text begins with x.
func constantsOf(list string) *Constants {
	var text strings.Builder
	for constant := range strings.SplitSeq(list, ", ") {
		words := strings.Fields(constant)
		for _, trait := range words[2] {
			text.WriteString("main.kind main." + words[0] + " " + words[1] + " " + string(trait) + "\n")
		}
	}
	return &Constants{"main.kind", ParseConstants("main.kind", strings.Contains(list, " x"), []string{"main.kinds main.other 0 i\n", text.String()})}
}

func withNotes(t *testing.T, notes ...Fact) *Catalogue {
	c := new(Catalogue)
	for _, note := range notes {
		// The first release reads no later subject.
		if note.Subject > Leading || note.Conflict("", false) != "" || !c.Add(note.Entry()) {
			t.Fatalf("the note %+v would end some copy", note)
		}
	}
	return c
}

func TestCompareConstants(t *testing.T) {
	for name, test := range map[string]struct{ stored, own, dropped, reason, warning string }{
		"appended":          {stored: "a 0 ni", own: "a 0 ni, b 1 ni"},
		"inserted":          {stored: "a 0 ni, c 1 ni", own: "a 0 ni, b 1 ni, c 2 ni", reason: "would mean main.b; give it back its value"},
		"given up":          {stored: "a 0 ni, c 1 ni", own: "a 0 ni, b 1 ni, c 2 ni", dropped: "main.c#1"},
		"given up before":   {stored: "c 12 ni", own: "c 2 ni", dropped: "main.c#1", reason: "list main.c#12 in dropped:"},
		"sentinel":          {stored: "a 0 ni, numKinds 1 ni", own: "a 0 ni, b 1 ni, numKinds 2 ni"},
		"sentinel in caps":  {stored: "a 0 ni, KIND_MAX 1 ni", own: "a 0 ni, b 1 ni, KIND_MAX 2 ni"},
		"no sentinel":       {stored: "lastResort 1 niv", own: "lastResort 2 niv", reason: "another value"},
		"part of a word":    {stored: "backend 1 ni", own: "backend 2 ni", reason: "another value"},
		"mask":              {stored: "r 1 ni, all 1 ndt", own: "r 1 ni, w 2 ni, all 3 ndt"},
		"explicit code":     {stored: "gone 410 nt", own: "gone 404 nt", reason: "another value"},
		"timeout":           {stored: "timeout 30 nv", own: "timeout 60 nv"},
		"limit":             {stored: "maxTries 3 ntv", own: "maxTries 5 ntv"},
		"text like a limit": {stored: "byCount x01 nt", own: "byCount x02 nt", reason: "another value"},
		"passed text":       {stored: "a x01 nv, b x02 nv", own: "a x01 nv, b x03 nv", reason: "another value"},
		"only text":         {stored: "motto x01 nv", own: "motto x02 nv"},
		"default text":      {stored: "a x01 nv, defaultKind x02 nv", own: "a x01 nv, defaultKind x03 nv"},
		"short sentinel":    {stored: "a 0 ni, nKinds 1 ni", own: "a 0 ni, b 1 ni, nKinds 2 ni"},
		"invalid as code":   {stored: "kindInvalid 4 nt", own: "kindInvalid 5 nt", reason: "another value"},
		"swapped extremes":  {stored: "byMin 1 nt, byMax 2 nt", own: "byMin 2 nt, byMax 1 nt", reason: "would mean main.byMax"},
		"swapped ranks":     {stored: "low 1 nv, high 2 nv", own: "low 2 nv, high 1 nv", reason: "would mean main.high", warning: "renumbered main.low, main.high."},
		"stretched rank":    {stored: "user 1 nv, admin 2 nv", own: "user 1 nv, admin 20 nv", warning: "renumbered main.admin."},
		"rank given up":     {stored: "user 1 nv, admin 2 nv", own: "user 1 nv, admin 20 nv", dropped: "main.admin#2"},
		"two limits":        {stored: "minSize 1 nv, maxSize 2 nv", own: "minSize 1 nv, maxSize 20 nv"},
		"untyped":           {stored: "b 1 iv", own: "b 2 iv", reason: "another value"},
		"no longer used":    {stored: "a 0 iv, b 1 iv", own: "a 0 iv"},
		"removed":           {stored: "a 0 ni, b 1 ni", own: "a 0 ni", reason: "this build lacks it; keep it, or list main.b#1 in dropped:"},
		"renamed":           {stored: "a 0 ni", own: "first 0 ni", warning: "would mean main.first"},
	} {
		c := withNotes(t, constantsOf(test.stored).Notes()...)
		reasons, warnings := c.CompareConstants(constantsOf(test.own), &Rules{Dropped: strings.Fields(test.dropped)}, false)
		for want, got := range map[*string]string{&test.reason: strings.Join(reasons, "\n"), &test.warning: strings.Join(warnings, "\n")} {
			if (got == "") != (*want == "") || !strings.Contains(got, *want) {
				t.Errorf("%s: got %q, want %q", name, got, *want)
			}
		}
	}
}

// Two builds may note their constants at the same moment, and each then compares again.
func TestCompareConstants_TheFirstBuildCounts(t *testing.T) {
	first, second := constantsOf("a 0 ni"), constantsOf("z 0 ni, a 1 ni")
	c := withNotes(t, append(first.Notes(), second.Notes()...)...)
	if reasons, _ := c.CompareConstants(first, new(Rules), false); reasons != nil {
		t.Errorf("the first is refused: %q", reasons)
	}
	if reasons, _ := c.CompareConstants(second, new(Rules), true); reasons == nil {
		t.Error("the second is admitted")
	}
}

func TestOtherProgram(t *testing.T) {
	if got := withNotes(t).OtherProgram("a.org/shop", "server"); got != "" {
		t.Errorf("a state without a module: %s", got)
	}

	c := withNotes(t, OfModule.Note("a.org/shop/v2", ""), OfModule.Note("gopkg.in/moved.v1", ""))
	for module, isRefused := range map[string]bool{
		"a.org/shop": false, "a.org/shop/v10": false, "gopkg.in/moved.v2": false, "": false, "a.org/shopv2": true, "a.org/shop/v": true, "b.org/shop": true,
	} {
		if got := c.OtherProgram(module, "server"); (got != "") != isRefused {
			t.Errorf("%s: got %q", module, got)
		}
	}
}
