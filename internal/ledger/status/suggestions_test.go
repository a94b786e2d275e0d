package status

import "testing"

func TestSuggestNames(t *testing.T) {
	names := []string{"sessions", "Stock", "main.main.srv", "id"}
	for name, want := range map[string]string{"sesions": "sessions", "stock": "Stock", "sess": "sessions", "svr": "main.main.srv", "x": "", "orders": ""} {
		if want != "" {
			want = `; did you mean "` + want + `"?`
		}
		if got := SuggestNames(name, names); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
