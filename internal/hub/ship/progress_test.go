package ship

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgress(t *testing.T) {
	for terminal, want := range map[bool]string{
		false: "distgear: sending: 100B of 300B\ndistgear: host b: 100% down\n",
		true: "\rdistgear: sending [------------------------------] 0B of 300B\x1b[K" +
			"\rdistgear: sending [##########--------------------] 100B of 300B\x1b[K\r\x1b[Kdistgear: host b: 100% down\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var shown strings.Builder
			p := Progress{To: &shown, Terminal: terminal}
			p.Expect(300)
			time.Sleep(lineEvery)
			p.Advance(100)
			p.Notify("host b: %s", "100% down")
			p.Expect(-200)

			if shown.String() != want {
				t.Errorf("got %q, want %q", &shown, want)
			}
		})
	}
}
