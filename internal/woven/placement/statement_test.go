package placement

import "testing"

func TestStatement_IsListedIn(t *testing.T) {
	s := Statement{Starter: "main.run.func1", Started: "example.com/app/steps.(*Pool).work", Position: "/src/app/cmd/main.go:120"}
	for entry, want := range map[string]bool{
		"all":                      true,
		"main":                     true,
		"main.run":                 true,
		"steps":                    true,
		"example.com/app/steps":    true,
		"steps.(*Pool).work":       true,
		"main.go:120":              true,
		"./cmd/main.go:120":        true,
		"src/app/cmd/main.go:120":  true,
		"/src/app/cmd/main.go:120": true,
		"main.ru":                  false,
		"step":                     false,
		"app/steps":                false,
		"example.com/app":          false,
		"ain.go:120":               false,
		"main.go:12":               false,
		"main.go":                  false,
	} {
		if got := s.IsListedIn([]string{"other", entry}); got != want {
			t.Errorf("%q: listed is %v, want %v", entry, got, want)
		}
	}
	if s.IsListedIn(nil) {
		t.Error("the statement is listed in an empty list")
	}
}

func TestIsWithin(t *testing.T) {
	for _, test := range []struct {
		function, outer string
		want            bool
	}{
		{"main.sum[...]", "main.sum", true},
		{"main.(*server).serve-fm", "main.(*server).serve", true},
		{"main.summary", "main.sum", false},
		{"gopkg.in/yaml%2ev3.parse", "gopkg.in/yaml.v3", true},
		{"gopkg.in/yaml%2ev3.parse", "yaml.v3.parse", true},
		{"gopkg.in/yaml%2ev3.parse", "yaml%2ev3", true},
		{"gopkg.in/yaml%2ev3.parse", "yaml.v2", false},
		{"net.(*netFD).connect", "net", true},
		{"net/http.(*Server).Serve", "net/http", true},
		{"net/rpc.(*Server).Accept", "net", false},
	} {
		if got := IsWithin(test.function, test.outer); got != test.want {
			t.Errorf("IsWithin(%q, %q) = %v", test.function, test.outer, got)
		}
	}
}
