package catalogue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func withTypes(t *testing.T, definitions ...Definition) *Catalogue {
	c := new(Catalogue)
	for _, d := range append([]Definition{
		{Name: "int8", Kind: Int, Size: 1}, {Name: "int32", Kind: Int, Size: 4}, {Name: "string", Kind: String},
		{Name: "[]int8", Kind: Slice, Elem: "int8"}, {Name: "[3]int8", Kind: Array, Size: 3, Elem: "int8"}, {Name: "sync.Mutex", Kind: Lock},
	}, definitions...) {
		if !c.Add(d.Entry()) {
			t.Fatalf("%+v is refused", d)
		}
	}
	return c
}

func structOf(name string, fields ...Field) Definition {
	return Definition{Name: name, Kind: Struct, Fields: fields}
}

func pathOf(n *Node) string {
	if n == nil {
		return ""
	}
	return fmt.Sprint(pathOf(n.Parent), ".", n.Name, n.Type == nil)
}

func TestForm_NoEntryMovesAValue(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 30 {
		c := withTypes(t, structOf("a"), structOf("b"), structOf("c"), Definition{Name: "[2]b", Kind: Array, Size: 2, Elem: "b"})
		elements, known := 1+random.Uint64N(3), map[string][2]uint64{}

		for range 20 {
			d := structOf(string(rune('a' + random.IntN(3))))
			for range 3 {
				d.Fields = append(d.Fields, Field{fmt.Sprint("f", random.IntN(7)), c.Types[random.IntN(len(c.Types))].Name})
			}
			d.Fields[2].Type = ""
			c.Add(d.Entry())

			f := c.Type("a").Form()
			for _, n := range f.Nodes {
				for value := range elements * n.Count {
					key, now := fmt.Sprint(pathOf(n), value), checkValue(t, f, n, elements, value)
					if before, found := known[key]; found && before != now {
						t.Fatalf("%s has moved from %v to %v", key, before, now)
					}
					known[key] = now
				}
			}
		}
	}
}

// checkValue returns the place and the address of a value, each of which must lead back to it.
func checkValue(t *testing.T, f *Form, n *Node, elements, value uint64) [2]uint64 {
	place, address := n.Place(elements, value), n.Address(elements, value, n.Span()-1)
	if got, v, within := f.AtAddress(elements, address); got != n || v != value || within != n.Span()-1 {
		t.Fatalf("the address of %s %d leads to %s %d", pathOf(n), value, pathOf(got), v)
	}
	for i := range n.Size {
		if got, v, within := f.AtPlace(elements, place+i); got != n || v != value || within != i || place%min(n.Size, wordSize) != 0 {
			t.Fatalf("the place %d of %s %d leads to %s %d", place, pathOf(n), value, pathOf(got), v)
		}
	}
	return [2]uint64{place, address}
}

func TestAdd_RefusesWhatItCannotRead(t *testing.T) {
	undefined := structOf("a", Field{"f", "b"})
	for _, entry := range []string{"", "\x00\x05ab", undefined.Entry(), Fact{Subject: Outgrown + 1}.Entry(), Fact{Subject: Root}.Entry() + "x"} {
		if withTypes(t).Add(entry) {
			t.Errorf("%q is accepted", entry)
		}
	}
}

func TestAdd_TakesOnlyTheSizesOfGo(t *testing.T) {
	sizes := map[Kind][]uint64{
		Bool: {1}, Int: {1, 2, 4, 8}, Uint: {1, 2, 4, 8}, Float: {4, 8}, Complex: {8, 16}, Counter: {4}, Tickets: {8},
	}
	for kind, valid := range sizes {
		for size := range uint64(33) {
			d := Definition{Name: "number", Kind: kind, Size: size}
			if got, want := new(Catalogue).Add(d.Entry()), slices.Contains(valid, size); got != want {
				t.Errorf("kind %d with %d bytes: Add = %v, want %v", kind, size, got, want)
			}
		}
	}
}

func TestConflicts(t *testing.T) {
	const cart = "example.com/shop.Cart"
	sum, note, coupon := Field{"sum", "int32"}, Field{"note", "string"}, Field{"coupon", "string"}
	c := withTypes(t, structOf(cart, sum), structOf(cart, sum, note), structOf("main.server", Field{"mu", "sync.Mutex"}))

	for name, test := range map[string]struct {
		Definition
		Rules

		hasJoined bool
		want      string
	}{
		"added":         {Definition: structOf(cart, coupon, note, sum)},
		"earlier build": {Definition: structOf(cart, sum)},
		"missing":       {Definition: structOf(cart, note), want: "Cart.sum is stored, and this build lacks it"},
		"dropped":       {Definition: structOf(cart, note), Rules: Rules{Dropped: []string{"shop.Cart.sum"}}},
		"not dropped":   {Definition: structOf(cart, sum), Rules: Rules{Dropped: []string{"shop.Cart.sum"}}, want: "this build has it"},
		"bare word":     {Definition: structOf(cart, note), Rules: Rules{Dropped: []string{"shop", "sum", "hop.Cart.sum"}}, want: "lacks it"},
		"overtaken":     {Definition: structOf(cart, note), hasJoined: true},
		"diverged":      {Definition: structOf(cart, note, coupon), hasJoined: true, want: "lacks it"},
		"now own":       {Definition: structOf(cart, sum, Field{Name: "note"}), want: "each copy has its own"},
		"name reused":   {Definition: structOf(cart, sum, note, note), want: "the name of another"},
		"other kind":    {Definition: Definition{Name: cart, Kind: Int, Size: 8}, want: "stored as a struct, and is int64"},
		"released":      {Definition: Definition{Name: cart, Kind: Int, Size: 8, IsReleased: true}, want: "keep the old version, or begin a new state"},
		"other lock":    {Definition: structOf("main.server", Field{"mu", "sync.RWMutex"}), want: "stop all copies"},
		"no lock":       {Definition: structOf("main.server"), want: "stop all copies"},
	} {
		got := strings.Join(c.Conflicts(&test.Definition, &test.Rules, test.hasJoined), "\n")
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestRules_Renamed(t *testing.T) {
	r := Rules{Renamed: []Renaming{{"shop.Basket", "shop.Cart"}, {"shop.Cart.sum", "shop.Cart.total"}, {"a.org/lru", "a.org/lru/v2"}}}
	for name, want := range map[string]string{
		"a.org/lru/v2.Cache[int,*b.org/shop.Cart]": "a.org/lru.Cache[int,*b.org/shop.Basket]",
		"a.org/lru/v2/list.Entry":                  "a.org/lru/list.Entry",
		"func(shop.Carts, myshop.Cart)":            "func(shop.Carts, myshop.Cart)",
	} {
		if got := r.StoredName(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	if got := r.StoredField("b.org/shop.Basket", "total") + " " + r.StoredField("b.org/shop.Order", "total"); got != "sum total" {
		t.Errorf("the fields are stored as %s", got)
	}
}
