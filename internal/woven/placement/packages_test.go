package placement

import "testing"

func TestListsPackage(t *testing.T) {
	for _, test := range []struct {
		entry, symbol string
		want          bool
	}{
		{"main", "main._Cfunc_mix", true},
		{"example.com/webp", "example.com/webp._Cfunc_encode", true},
		{"webp", "example.com/webp.(*Encoder).Close", true},
		{"webp", "example.com/go-webp._Cfunc_encode", false},
		{"example.com/webp", "example.com/webp/cache._Cfunc_get", false},
		{"example.com/webp/...", "example.com/webp/cache._Cfunc_get", true},
		{"example.com/webp/...", "example.com/webp._Cfunc_encode", true},
		{"example.com/webp/...", "example.com/webpx._Cfunc_encode", false},
		{"gopkg.in/lz4.v2", "gopkg.in/lz4%2ev2._Cfunc_pack", true},
		{"webp", "main.each[example.com/webp.Picture]", false},
	} {
		if got := ListsPackage(test.entry, PackageOf(test.symbol)); got != test.want {
			t.Errorf("%s for %s: got %t", test.entry, test.symbol, got)
		}
	}
}
