package machine

import (
	"bytes"
	"fmt"
	"testing"
)

// TestFrozen_OfAMapThatIsEmptied: the map drops its slots while they are written, and others have their numbers then.
func TestFrozen_OfAMapThatIsEmptied(t *testing.T) {
	for name, empty := range map[string]func(x *Map[string], out *out){
		"clear": func(x *Map[string], out *out) { x.Clear(out, Who{Session: 1, Req: 1}) },
		"delete": func(x *Map[string], out *out) {
			for i := range 2 * chunkSize {
				x.Delete(out, Who{Session: 1, Req: 1}, fmt.Sprint(i), 0)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := NewMap[string](0)
			fill := func(v string) {
				var o out
				for i := range 2 * chunkSize {
					x.Store(&o, Who{Session: 1, Req: 1}, fmt.Sprint(i), v, 0, 0)
					if i%2 == len(v)%2 {
						x.Load(&o, Who{Session: 2, Req: 1}, fmt.Sprint(i), true)
					}
				}
			}
			fill("before")
			then := x.AppendBinary(nil, text)
			var written parts
			f := x.Freeze(&written, text)
			f.Next(chunkSize)
			var o out
			empty(x, &o)
			fill("later")
			for !f.Next(chunkSize) {
			}
			if b := written.thaw(t).AppendBinary(nil, text); !bytes.Equal(b, then) {
				t.Error("what was written is not what was there")
			}
		})
	}
}
