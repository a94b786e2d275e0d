package tuples

import (
	"bytes"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func exactKey(t *testing.T, number string) []byte {
	t.Helper()
	key, ok := appendExactKey(nil, number)
	if !ok {
		t.Fatalf("%.80s has no key", number)
	}
	return key
}

// crowdedNumbers returns numbers around one that is plain or at the edge of the floats, in several spellings.
func crowdedNumbers(r *rand.Rand) (all []string) {
	centres := []string{
		"0", "0.1", "1", "9007199254740992", "9223372036854775808", "18446744073709551615", "18446744073709552000", "1e23",
		"1.7976931348623157e308", "5e-324", "1e-330", "1e400", strconv.FormatUint(r.Uint64()>>r.IntN(14), 10),
		strconv.FormatFloat(math.Float64frombits(r.Uint64N(0x7ff<<52)), 'g', -1, 64),
	}
	centre, _ := new(big.Rat).SetString(centres[r.IntN(len(centres))])

	for range 30 {
		step, _ := new(big.Rat).SetString(strconv.Itoa(r.IntN(41)-20) + "e" + strconv.Itoa(3-r.IntN(25)))
		if r.IntN(2) == 0 {
			step.Mul(step, centre)
		}
		x := step.Add(step, centre)
		if r.IntN(2) == 0 {
			x.Neg(x)
		}

		places, _ := x.FloatPrec()
		shifted := new(big.Rat).Mul(x, new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(places)), nil)))
		all = append(all, x.FloatString(places), x.FloatString(places+r.IntN(3)), shifted.FloatString(0)+"E-"+strconv.Itoa(places))
		if f, _ := x.Float64(); !math.IsInf(f, 0) {
			all = append(all, strconv.FormatFloat(f, 'e', -1, 64))
		}
	}
	return all
}

func TestExactKey_AgreesWithBig(t *testing.T) {
	type number struct {
		text  string
		value *big.Rat
		key   []byte
	}
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range testkit.Sized(100, 5000) {
		var all []number
		for _, text := range crowdedNumbers(r) {
			value, _ := new(big.Rat).SetString(text)
			all = append(all, number{text, value, exactKey(t, text)})
		}

		slices.SortFunc(all, func(a, b number) int { return bytes.Compare(a.key, b.key) })
		for i, b := range all[1:] {
			if a := all[i]; bytes.Compare(a.key, b.key) != a.value.Cmp(b.value) {
				t.Fatalf("%s and %s have the keys %x and %x", a.text, b.text, a.key, b.key)
			}
		}
	}
}

func TestExactKey_OfAPlainNumberIsItsRoundedKey(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 2000 {
		f, format := math.Float64frombits(r.Uint64N(0x7ff<<52)), byte('e')
		if r.IntN(2) == 0 {
			f = math.Ldexp(r.NormFloat64(), r.IntN(80))
		}
		if math.Abs(f) < 1e21 { // as encoding/json
			format = 'f'
		}

		for _, text := range []string{strconv.FormatFloat(f, format, -1, 64), strconv.FormatUint(r.Uint64(), 10), strconv.FormatInt(-r.Int64(), 10)} {
			if rounded, _ := AppendKey(nil, Number, text); !bytes.Equal(exactKey(t, text), rounded) {
				t.Fatalf("%s has the keys %x and %x", text, exactKey(t, text), rounded)
			}
		}
	}
}

func TestExactKey_HugeExponents(t *testing.T) {
	far, zeros := strings.Repeat("9", 1000), strings.Repeat("0", 200_000)
	var last []byte
	for _, equal := range [][]string{
		{"-1e" + far}, {"-2e999999999"}, {"-1e999999999"}, {"-1e-999999999"}, {"-1e-" + far}, {"0", "0e" + far, "-0.0e-999999999", ""},
		{"1e-" + far}, {"1e-999999999"}, {"1", "0." + zeros + "1e200001", "1" + zeros + "e-200000", "1e+" + zeros}, {"1." + zeros + "1"},
		{"1e999999999", "0.1e1000000000"}, {"1e" + far},
	} {
		first := exactKey(t, equal[0])
		if bytes.Compare(last, first) >= 0 || slices.ContainsFunc(equal, func(text string) bool { return !bytes.Equal(exactKey(t, text), first) }) {
			t.Errorf("%.30s is out of order, or differs from its other spellings", equal[0])
		}
		last = first
	}

	for _, text := range []string{`"1e5 and further text"`, "true", "-", "1e", "1e+-2", "1.e2", "[1000000000000000000]"} {
		if _, ok := appendExactKey(nil, text); ok {
			t.Errorf("%s has a key", text)
		}
	}
}

func TestSpace_RestoresAnExactWaiter(t *testing.T) {
	key, _ := NumberKey("18446744073709551617")
	q := Query{Pattern: Pattern{Terms: []Term{{Field: Field{Type: Number, Exact: true}, Equal: true, From: key}}}, Min: 1, Max: 1}
	var s, restored Space
	s.waiters.add(&listener{query: q, missing: 1})
	if err := restored.Restore(s.AppendBinary(nil)); err != nil {
		t.Fatal(err)
	}
	if got := restored.waiters.inOrder()[0].query; !got.Matches("18446744073709551617") || got.Matches("18446744073709551616") {
		t.Errorf("%+v", got)
	}
}
