package witness

import "testing"

func TestJoinRemedy(t *testing.T) {
	report := func(function string) string {
		return LateStart + " in f (f.go:1) after this copy has joined; set `join: after " + function + "` in distgear.yaml. More text\n"
	}
	for log, want := range map[string]string{
		"":                                       "",
		"listening\n" + report("main.load"):      "after main.load",
		report("main.a") + report("x.org/y.T.M"): "after x.org/y.T.M",
		"the server says: " + report("main.a"):   "",
		report("main.go:12"):                     "",
		LateStart + " in main.main (main.go:9)":  "",
	} {
		if got := JoinRemedy(log); got != want {
			t.Errorf("JoinRemedy(%q) = %q, want %q", log, got, want)
		}
	}
}

func TestUnmadeRoot(t *testing.T) {
	const waits = "distgear: this copy has not joined the others yet, and shares nothing so far: "
	for log, want := range map[string]string{
		waits + "the program has not made the root rest.New.handler\nmore":                  "rest.New.handler",
		waits + "the root ipc.singleton is nil, and start-up may still make it; join: in …": "ipc.singleton",
		waits + "it has not reached main.load":                                              "",
	} {
		if got := UnmadeRoot(log); got != want {
			t.Errorf("UnmadeRoot(%q) = %q, want %q", log, got, want)
		}
	}
}
