package catalogue

import "testing"

func TestRenamings_TheNewestBuildComesFirst(t *testing.T) {
	var c Catalogue
	join := func(build, list string) int {
		notes := c.RenamingNotes(build, list)
		for _, f := range append(notes, Fact{Subject: Build, Name: build}) {
			c.Add(f.Entry())
		}
		return len(notes)
	}

	const second, third = "main.link.To=main.link.Target", "main.link=main.short,main.link.To=main.short.URL,main.all=main.links"
	if join("1", "") != 0 || join("2", second) != 1 || join("2b", second) != 0 || join("3", third) != 1 || join("2", second) != 0 {
		t.Error("a note is not added exactly at the first join with another list")
	}

	all := c.Renamings()
	for got, want := range map[string]string{
		all[0].FieldInBuild("main.link", "To"):  "URL",
		all[1].FieldInBuild("main.link", "To"):  "Target",
		all[0].FieldInBuild("main.other", "To"): "To",
		all[0].NameInBuild("main.all"):          "main.links",
	} {
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
