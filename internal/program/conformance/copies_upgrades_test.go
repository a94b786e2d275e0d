//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// builds are those of testdata/copies/upgrades, with one state.
type builds struct{ first, second, wrong copiedServer }

func TestCopies_Upgrades(t *testing.T) {
	const dir = "testdata/copies/upgrades"
	first, second, wrong := buildCopies(t, dir), buildCopies(t, dir, "-tags=second"), buildCopies(t, dir, "-tags=wrong")
	for name, test := range map[string]func(*testing.T, builds){
		"values":  buildsAgreeOnAllValues,
		"fields":  olderBuildsKeepNewFields,
		"unknown": olderBuildsPassOnWhatTheyLack,
		"hazards": hazardsOfUpgradesAreReported,
		"refusal": wrongBuildsAreRefused,
		"kept":    keptStatesAreRead,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := first.withNewState(t)
			s.options.Modes = []string{protocol.ModeVerify}

			b := builds{s, s, s}
			b.second.options.Binary, b.wrong.options.Binary = second.options.Binary, wrong.options.Binary
			b.second.sharing.Renamed = []string{"main.cart.sum=main.cart.total", "main.retired=main.pensioned"}
			b.second.sharing.Dropped = []string{"main.cart.legacy"}
			test(t, b)
		})
	}
}

// With -runs N, the test has N rounds.
func buildsAgreeOnAllValues(t *testing.T, b builds) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	start := func(s copiedServer) *runningCopy {
		s.options.Env = append(os.Environ(), fmt.Sprint("GOGC=", 5+random.IntN(100)))
		return s.start(t)
	}

	steps, copies := 1+random.IntN(200), []*runningCopy{start(b.first)}
	copies[0].expect(t, fmt.Sprint("mutate ", steps), "ok")
	copies = append(copies, start(b.second), start(b.first), start(b.second))

	for round := range max(*runs, 60) {
		more, i := 1+random.IntN(20), random.IntN(len(copies))
		copies[i].expect(t, fmt.Sprint("mutate ", more), "ok")
		if steps += more; round%10 == 9 {
			copies[i].kill(t)
			copies[i] = start([]copiedServer{b.first, b.second}[i%2])
		}
		copies[random.IntN(len(copies))].expect(t, "verify", strconv.Itoa(steps))
	}
}

func olderBuildsKeepNewFields(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "buy ann", "1")
	older.expect(t, "fill 600", "ok")
	older.expect(t, "visit", "1")

	// A new field is zero in data, and has the value of the start-up in the spine.
	newer := b.second.start(t)
	newer.expect(t, "show ann", `7 <nil> "" 0 0 false <nil>`)
	newer.expect(t, "count 599", "599")
	newer.expect(t, "visit", "2")
	newer.expect(t, "coupon ann", `7 v "half" 1 1 true note`)
	newer.expect(t, "buy ann", "2")
	newer.kill(t)

	older.expect(t, "buy ann", "3")
	older.expect(t, "collect", "ok")
	b.first.start(t).expect(t, "buy ann", "4")
	newer = b.second.start(t)
	newer.expect(t, "show ann", `7 v "half" 1 1 true note`)

	older.expect(t, "more ann", "ok")
	older.stderr.await(t, "this build lacks main.item.gift")
	newer.expect(t, "show ann", `7 v "half" 1 1 false <nil>`)
	newer.expect(t, "count ann", "1")
}

func olderBuildsPassOnWhatTheyLack(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "buy ann", "1")
	newer := b.second.start(t)
	newer.ask("coupon ann")
	newer.expect(t, "closure ann", "ok")
	older.expect(t, "call ann", "ann")
	newer.ask("hook ann")

	for command, message := range map[string]string{
		"call ann": "has stored this function, and this build lacks it", "payment ann": "lacks its type", "text ann": "leads to main.cart.coupon",
	} {
		if got := older.ask(command); !strings.Contains(got, message) {
			t.Errorf("%s: got %q, want a panic with %q", command, got, message)
		}
	}
	older.stderr.await(t, "another build has stored a main.voucher")
	newer.kill(t)
	older.expect(t, "collect", "ok")
	older.expect(t, "pass ann", "ok")

	newer = b.second.start(t)
	newer.expect(t, "call heir", "hook")
	newer.expect(t, "payment heir", "paid")
	newer.expect(t, "text heir", "half")
}

func hazardsOfUpgradesAreReported(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "guest", "ok")
	older.stderr.await(t, "shares what main.guest points to")

	seeded, dropping := b.second, b.second
	seeded.options.Env = append(os.Environ(), "WITH_SEED=1")
	dropping.sharing.Dropped = []string{"main.cart.legacy", "main.key"}
	for message, s := range map[string]copiedServer{"leads to a main.cart of this copy's start-up": seeded, "main.key is listed in dropped:": dropping} {
		c := s.spawn(t)
		c.awaitExit(t, protocol.ExitRefused)
		c.stderr.await(t, message)
	}

	// No field announces this type, so the conflict shows only with its first value.
	newer := b.second.start(t)
	newer.expect(t, "visit", "1")
	older.expect(t, "mark", "ok")
	newer.awaitExit(t, protocol.ExitRefused)
	newer.stderr.await(t, "main.mark is stored as a value without size")
}

func wrongBuildsAreRefused(t *testing.T, b builds) {
	c := b.first.start(t)
	c.expect(t, "mutate 300", "ok")

	verdict := func(s copiedServer, compare string, exit int) string {
		s.options.Env = append(os.Environ(), protocol.EnvCompare+"="+compare)
		judged := s.spawn(t)
		judged.awaitExit(t, exit)
		return judged.stderr.String()
	}
	verdict(b.first, "1", 0)
	verdict(b.second, "1", 0)

	reasons := verdict(b.wrong, "", protocol.ExitRefused)
	if foretold := verdict(b.wrong, "1", protocol.ExitRefused); foretold != reasons {
		t.Errorf("the comparison says:\n%s\nthe join says:\n%s", foretold, reasons)
	}
	for _, want := range []string{
		"the field main.cart.sum is stored, and this build lacks it",
		"main.cart.legacy is stored as string, and is []uint8",
		"main.item.bits is stored as [70]uint8, and is [71]uint8",
		"main.key is the key of a stored map with the fields {id name}, and has {id name shop}",
		"the function main.greet func() string is stored",
		"main.wrapper is stored as a single pointer",
		"the type main.retired is stored, and this build lacks it",
	} {
		if !strings.Contains(reasons, want) {
			t.Errorf("the reasons lack %q:\n%s", want, reasons)
		}
	}

	rootless := b.second
	rootless.sharing.Roots = []string{"main.main.srv"}
	if got := verdict(rootless, "", protocol.ExitRefused); !strings.Contains(got, "the root main.totals is stored") {
		t.Errorf("without a root: %s", got)
	}
	b.second.start(t).expect(t, "verify", "300")
}
