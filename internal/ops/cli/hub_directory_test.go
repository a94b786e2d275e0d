package cli

import (
	"os"
	"testing"
)

func TestDefaultHubDir(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ cluster, listen, peers, want string }{
		{"default", "127.0.0.1:4222", "", "default.distgear"},
		{"default", ":4222", "", "default.distgear"}, // a restart finds it
		{"shop", "127.0.0.1:4223", "", "shop.distgear"},
		{"default", "127.0.0.1:0", "", ""},
		{"default", "nats://a:4222", "", ""},
		{"default", ":4222", "a:1,b:1,c:1", ""},
		{"../up", ":4222", "", ""},
	} {
		if got := defaultHubDir(c.cluster, c.listen, c.peers); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}

	if made, err := os.ReadDir("."); len(made) != 2 || err != nil {
		t.Errorf("made %v, %v", made, err)
	}
}
