package launch

import "testing"

func TestSharing_SettingWithRoles(t *testing.T) {
	for want, s := range map[string]Sharing{
		"":              {Roots: []string{"main.srv"}},
		"active: one":   {Active: "one"},
		"shutdown: own": {Shutdown: "own"},
		"inherit":       {Inherit: []string{"defer leave in main.listen"}},
	} {
		if got := s.SettingWithRoles(); got != want {
			t.Errorf("%+v needs a hub that knows %q, want %q", s, got, want)
		}
	}
}
