package space_test

import (
	"encoding/json"
	"fmt"
	"iter"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// account has one integer in Int, and that integer with a long fraction in its other numbers.
type account struct {
	Int    *big.Int
	Number json.Number
	Raw    json.RawMessage
	Any    any
}

func accountOf(whole *big.Int, fraction string) account {
	number := json.Number(whole.String() + fraction)
	return account{Int: whole, Number: number, Raw: json.RawMessage(number), Any: number}
}

// randomAccount returns one of few accounts, most of which are the same as float64.
func randomAccount(r *rand.Rand) account {
	whole := new(big.Int).Lsh(big.NewInt(pick[int64](r, 1, -1)), pick[uint](r, 1, 53, 63, 64, 200, 1100))
	return accountOf(whole.Add(whole, big.NewInt(r.Int64N(3)-1)), pick(r, "", ".00", ".000000000000000000001", ".000000000000000000002"))
}

// number returns the value of a field.
func (a account) number(field string) *big.Rat {
	if field == "Int" {
		return new(big.Rat).SetInt(a.Int)
	}
	x, _ := new(big.Rat).SetString(string(a.Number))
	return x
}

func TestNumbers_AgreeWithBig(t *testing.T) {
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
		all := make([]account, 100)                  // enough for indexes
		written := make([]json.RawMessage, len(all)) // an account is refused, since its Any would not stay a json.Number
		for i := range all {
			all[i] = randomAccount(r)
			written[i], _ = json.Marshal(all[i])
		}
		_, err := space.New[json.RawMessage](a, "accounts").WriteAll(t.Context(), written)
		must(t, err)

		// The field Any would be read as a float64, which some of the numbers exceed.
		reader := space.New[json.RawMessage](b, "accounts")
		typed := space.New[account](b, "accounts")
		for range 150 {
			limit, field := randomAccount(r), pick(r, "Int", "Number", "Raw", "Any")
			value := map[string]any{"Int": pick[any](r, limit.Int, *limit.Int, json.Number(limit.Int.String())), "Number": limit.Number, "Raw": limit.Raw, "Any": limit.Any}[field]
			operator := pick(r, "=", ">", ">=", "<", "<=")
			pattern := map[string]func(string, any) space.Pattern{"=": space.Eq, ">": space.Greater, ">=": space.AtLeast, "<": space.Less, "<=": space.AtMost}[operator](field, value)
			text := field + operator + limit.number(field).FloatString(21)

			want := slices.DeleteFunc(slices.Clone(all), func(x account) bool {
				return !strings.Contains(operator, [...]string{"<", "=", ">"}[1+x.number(field).Cmp(limit.number(field))])
			})
			slices.SortStableFunc(want, func(x, y account) int { return x.number(field).Cmp(y.number(field)) })

			expect(t, fmt.Sprint(len(want)))(typed.Count(t.Context(), pattern))
			parsed, err := space.Parse(text)
			must(t, err)
			for _, p := range []space.Pattern{pattern, parsed} {
				got, err := values(reader.List(t.Context(), p))
				must(t, err)
				if !slices.EqualFunc(got, want, func(raw json.RawMessage, x account) bool {
					return strings.Contains(string(raw), `"Number":`+string(x.Number)+",")
				}) {
					t.Fatalf("%s has %d matches, and should have %d, or they are out of order", text, len(got), len(want))
				}
			}
		}
	})
}

type amount struct {
	N     *big.Int
	Small uint64
	Float float64
	Rat   *big.Rat
	Wide  *big.Float
}

// beyond returns 2^70 + n.
func beyond(n int64) *big.Int {
	return new(big.Int).Add(new(big.Int).Lsh(big.NewInt(1), 70), big.NewInt(n))
}

func countJSON(n *big.Int, count int) []byte {
	return fmt.Appendf(nil, `{"if": [{"space": "amounts", "match": {"N": %v}, "count": %d}]}`, n, count)
}

func TestNumbers_InWaitsWatchesAndTransactions(t *testing.T) {
	placements(t, func(t *testing.T, a, b *distgear.Node) {
		ctx, s, wanted := t.Context(), space.New[amount](a, "amounts"), space.Eq("N", beyond(2))
		next, stop := iter.Pull2(s.Watch(ctx, wanted))
		defer stop()
		read := later(func() (amount, error) { return s.Read(ctx, wanted) })
		awaitWaiters(t, a, "amounts", 1)
		_, err := space.New[amount](b, "amounts").WriteAll(ctx, []amount{{N: beyond(1)}, {N: beyond(2)}})
		must(t, err)

		got, err := read()
		expect(t, beyond(2).String())(got.N, err)
		change, err, _ := next()
		expect(t, beyond(2).String())(change.Entry.Value.N, err)
		_, err = shared.CommitJSON(ctx, b, countJSON(beyond(2), 1))
		must(t, err)

		must(t, shared.Atomically(ctx, a, func(tx *shared.Tx) error {
			s.In(tx).Write(amount{N: beyond(3)})
			got, err = s.In(tx).Take(space.Greater("N", beyond(2)))
			return err
		}))
		expect(t, beyond(3).String())(got.N)
	})
}

func TestNumbers_OfOtherTypes(t *testing.T) {
	n := join(t, distgear.Config{Name: "alone"})
	ctx, s := t.Context(), space.New[amount](n, "amounts")
	_, err := space.New[json.RawMessage](n, "amounts").Write(ctx,
		json.RawMessage(`{"N": 7, "Small": 18446744073709551615, "Float": 0.10000000000000001, "Rat": "1/3", "Wide": "1.5"}`))
	must(t, err)

	expect(t, "1")(s.Count(ctx, space.Eq("N", 7), space.Less("N", 7.5), space.Less("N", json.Number("1e999999999")), space.Less("Small", beyond(0)),
		space.Eq("Small", json.Number("1.8446744073709551615e19")), space.Eq("Float", 0.1), space.Eq("Rat", big.NewRat(2, 6)), space.Eq("Wide", big.NewFloat(1.5))))
	for want, p := range map[string]space.Pattern{
		"*big.Rat, because JSON has that as a string":   space.Less("Rat", big.NewRat(1, 2)),
		"*big.Float, because JSON has that as a string": space.Less("Wide", big.NewFloat(2)),
		"more than 15 digits":                           space.Eq("N", json.Number("1e99999999999999999999")),
		"is a float64":                                  space.Eq("Float", beyond(0)),
	} {
		_, err := s.Count(ctx, p)
		if is(t, err, shared.ErrInvalid); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func mustParse(t *testing.T, text string) space.Pattern {
	t.Helper()
	p, err := space.Parse(text)
	must(t, err)
	return p
}

func TestParse_RoundsForFloats(t *testing.T) {
	type point struct {
		X      float64
		Dotted *float64 `json:"a.b"`
		Lists  map[string][]float64
		Exact  json.Number
	}
	n := join(t, distgear.Config{Name: "a", Serve: "127.0.0.1:0"})
	ctx, s := t.Context(), space.New[point](n, "points")
	const long = "0.10000000000000001"
	_, err := space.New[json.RawMessage](n, "points").Write(ctx, fmt.Appendf(nil, `{"X": %s, "a.b": %[1]s, "Lists": {"k": [%[1]s]}, "Exact": %[1]s}`, long))
	must(t, err)

	for _, text := range []string{"x=0.1", "x=" + long, "x<=0.1", "a.b=0.1", "lists.k=[0.1]", "exact=" + long} {
		if count, err := s.Count(ctx, mustParse(t, text)); count != 1 || err != nil {
			t.Errorf("%s: %d, %v", text, count, err)
		}
	}
	_, err = shared.CommitJSON(ctx, n, []byte(`{"if": [{"space": "points", "match": {"X": `+long+`}, "count": 1}]}`))
	must(t, err)
	expect(t, "0")(s.Count(ctx, mustParse(t, "exact=0.1")))
}
