package codec_test

import (
	"bytes"
	"errors"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/test/testkit"
)

type measured struct {
	time.Time
	Celsius float64
}

type keeper struct{ fields codec.UnknownFields }

type hiddenName struct{ Name string }

// A specimen has each kind of part that JSON may lose.
type specimen struct {
	hiddenName

	Name    string
	Count   int `json:"n,omitempty"`
	Price   price
	Reading measured
	List    []string
	ByName  map[string]int
	Next    *specimen
	Any     any
	Local   int `json:"-"`
	private int
}

// randomSpecimen draws from few values, most of them zero, so that many specimens differ in just one part.
func randomSpecimen(r *rand.Rand, depth int) specimen {
	text := func() string { return []string{"a", "M\xf6ller", "M\xfcller", "M\ufffdller", "<"}[r.IntN(5)] }
	var s specimen
	for range r.IntN(3) {
		switch n := 1 + r.IntN(2); r.IntN(11) {
		case 0:
			s.hiddenName.Name = text()
		case 1:
			s.Name = text()
		case 2:
			s.Count = n
		case 3:
			s.Price = price{int64(n)}
		case 4:
			s.Reading = measured{time.Unix(int64(n), 0).UTC(), float64(r.IntN(2))}
		case 5:
			s.List = []string{text()}
		case 6:
			s.ByName = map[string]int{text(): n}
		case 7:
			if depth < 2 {
				s.Next = new(randomSpecimen(r, depth+1))
			}
		case 8:
			s.Any = []any{text(), true, price{int64(n)}, map[string]any{"k": text()}}[r.IntN(4)]
		case 9:
			s.Local = n
		default:
			s.private = n
		}
	}
	return s
}

// TestRandomValues_AgreeWithGo compares each check with Go's own equality.
func TestRandomValues_AgreeWithGo(t *testing.T) {
	seed := testkit.Seed(t)
	r, values := rand.New(rand.NewPCG(seed, 0)), codec.For[specimen]()

	byIdentity := map[string]specimen{}
	for range 3000 {
		s := randomSpecimen(r, 0)
		if clone := values.Clone(s); !reflect.DeepEqual(clone, s) {
			t.Fatalf("the clone of %+v is %+v", s, clone)
		}

		data, err := values.JSON(s)
		if _, appendErr := values.Append(nil, s); (err == nil) != (appendErr == nil) {
			t.Fatalf("%+v: JSON returns %v, and Append %v", s, err, appendErr)
		}
		var back specimen
		if err == nil {
			back, _ = values.FromJSON(data)
		}

		survives := err == nil && reflect.DeepEqual(back, s)
		if exactErr := codec.CheckExact(reflect.ValueOf(s)); survives != (exactErr == nil) {
			t.Fatalf("%+v comes back as %+v (%v), and CheckExact returns %v", s, back, err, exactErr)
		}
		if err == nil && !survives && !strings.Contains(codec.CheckExact(reflect.ValueOf(s)).Error(), ".Local ") {
			t.Fatalf("%+v is accepted, and comes back as %+v", s, back)
		}
		if !survives {
			continue
		}

		identity, err := codec.AppendIdentity(nil, s)
		if other, seen := byIdentity[string(identity)]; err != nil || seen && !reflect.DeepEqual(other, s) {
			t.Fatalf("%+v and %+v have the identity %s (%v)", s, other, identity, err)
		}
		byIdentity[string(identity)] = s
	}
	if len(byIdentity) < 20 {
		t.Errorf("only %d different values were accepted", len(byIdentity))
	}
}

func TestJSON_LostParts(t *testing.T) {
	reading := measured{time.Now(), 21}
	for want, v := range map[string]any{
		"price.cents is set":             price{500},
		"errorString.s is set":           errors.New("no room"),
		"would arrive without Celsius":   reading,
		"[]interface {}[0] would arrive": []any{reading},
		".At would arrive":               struct{ At *measured }{&reading},
		"only *big.Int marshals itself":  map[string]big.Int{"a": *big.NewInt(7)},
		"a method of the type panicked":  panicking{},
	} {
		if data, err := codec.JSON(v); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: %s, %v; want %q", v, data, err, want)
		}
	}

	for want, v := range map[string]any{"null": nil, "{}": price{}, "7": *big.NewInt(7), "[7]": []big.Int{*big.NewInt(7)}, `"a"`: "a"} {
		if data, err := codec.JSON(v); err != nil || string(data) != want {
			t.Errorf("%T: %s, %v; want %s", v, data, err, want)
		}
	}
}

func TestCheckExact_NamesThePart(t *testing.T) {
	cycle := &specimen{}
	cycle.Next = cycle
	for want, v := range map[string]any{
		"specimen.Next.List[1] would": specimen{Next: &specimen{List: []string{"a", "\xff"}}},
		"specimen.private is set":     specimen{private: 1},
		"a cycle":                     cycle,
	} {
		if err := codec.CheckExact(reflect.ValueOf(v)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}

func TestUnknownFields(t *testing.T) {
	type older struct {
		keeper

		A     int
		Inner struct{ B int }
	}
	const newer = `j { "a": 1, "New": [1, {"x": "}"}], "Inner": {"B": 2, "C\u00e4": null} }`
	const want = `j{"A":5,"Inner":{"B":2,"C\u00e4": null},"New": [1, {"x": "}"}]}`

	var v older
	var p *older
	if err := errors.Join(codec.Decode([]byte(newer), &v), codec.Decode([]byte(newer), &p)); err != nil || v.fields == "" {
		t.Fatal(v, err)
	}
	v.A, p.A = 5, 5
	for _, changed := range []any{v, p} {
		if got, err := codec.AppendAny(nil, changed); err != nil || string(got) != want {
			t.Errorf("%T: %s, %v", changed, got, err)
		}
	}
}

func TestAppendIdentity_OtherVersions(t *testing.T) {
	type seat struct{ Row, Number int }
	type laterSeat struct {
		Floor  int
		Number int
		Row    int `json:",omitempty"`
	}
	before, err := codec.AppendIdentity(nil, map[string][]seat{"a": {{0, 2}, {3, 4}}})
	after, laterErr := codec.AppendIdentity(nil, map[string][]laterSeat{"a": {{0, 2, 0}, {0, 4, 3}}})
	if err != nil || laterErr != nil || !bytes.Equal(before, after) {
		t.Errorf("%s (%v) and %s (%v)", before, err, after, laterErr)
	}
}

func TestClone(t *testing.T) {
	type guarded struct {
		sync.Mutex
		Name string
	}
	type cart struct {
		Items   map[string][]int
		Total   *big.Int
		Extra   any
		Next    *cart
		Guarded *guarded
		Err     error
		cache   map[string]int
	}
	original := &cart{
		Items: map[string][]int{"tea": {1}}, Total: big.NewInt(1 << 40), Extra: map[string]any{"a": []int{1}},
		Guarded: &guarded{}, Err: errors.New("x"), cache: map[string]int{"a": 1},
	}
	original.Next = original

	clone := codec.For[*cart]().Clone(original)
	clone.Items["tea"][0]++
	clone.Total.Add(clone.Total, clone.Total)
	clone.Extra.(map[string]any)["a"].([]int)[0]++

	if original.Items["tea"][0] != 1 || original.Total.Int64() != 1<<40 || original.Extra.(map[string]any)["a"].([]int)[0] != 1 {
		t.Errorf("the original has changed: %+v", original)
	}
	if clone.Next != clone || clone.Guarded != original.Guarded || !errors.Is(clone.Err, original.Err) || clone.cache["a"] != 1 {
		t.Errorf("the clone has lost something: %+v", clone)
	}
}
