package changes

import (
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

// This file draws struct types, later versions of them, and values. Its model of a value's data does not use JSON.

// A layout describes a generated type.
type layout struct {
	kind   reflect.Kind // Invalid for a leaf
	leaf   reflect.Type
	elem   *layout
	length int // of an array
	fields []field
}

// A field keeps its id in all versions, whatever its name.
type field struct {
	id       int
	name     string
	tag      string
	embedded bool
	layout   *layout
}

var (
	leaves = []reflect.Type{
		reflect.TypeFor[bool](), reflect.TypeFor[string](), reflect.TypeFor[string](), reflect.TypeFor[time.Time](), reflect.TypeFor[[]byte](), reflect.TypeFor[*big.Int](),
		reflect.TypeFor[int64](), reflect.TypeFor[int8](), reflect.TypeFor[uint64](), reflect.TypeFor[float64](), reflect.TypeFor[float32](), reflect.TypeFor[any](),
	}
	numbers = leaves[6:]
)

type generator struct {
	*rand.Rand

	lastID   int
	lastEdit editKind
}

// An editKind is a change of a type for which some carriers promise more or less than for others.
type editKind int

const (
	otherEdit editKind = iota
	removal
	renaming
	recasting // a field is renamed, retyped and made optional
)

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) layout(depth int) *layout {
	if depth == 0 || g.IntN(2) == 0 {
		return &layout{leaf: pick(g, leaves...)}
	}
	if g.IntN(3) == 0 {
		return g.structure(depth - 1)
	}
	return &layout{kind: pick(g, reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map), elem: g.layout(depth - 1), length: 2}
}

func (g *generator) structure(depth int) *layout {
	l := &layout{kind: reflect.Struct}
	for range 1 + g.IntN(4) {
		l.fields = append(l.fields, g.field(depth))
	}
	return l
}

func (g *generator) field(depth int) field {
	g.lastID++
	f := field{id: g.lastID, name: fmt.Sprint("F", g.lastID)}
	f.layout = g.layout(depth)
	switch g.IntN(30) {
	case 0:
		f.name = strings.ToLower(f.name)
	case 1:
		f.tag = `json:"-"`
	case 2, 3, 4:
		f.tag = pick(g, `json:",omitempty"`, `json:",omitzero"`)
	case 5:
		f.tag = fmt.Sprintf(`json:"f_%d"`, f.id)
	case 6, 7:
		f.embedded, f.layout = true, g.structure(0)
	}
	return f
}

// withConflict gives two fields of a struct, or one and an embedded one, the same name in JSON.
func (g *generator) withConflict(l *layout) {
	first, last := &l.fields[0], &l.fields[len(l.fields)-1]
	if last.embedded {
		last = &last.layout.fields[0]
	}
	if !first.embedded && !last.embedded {
		first.tag, last.tag = `json:"twice"`, `json:"twice"`
	}
}

// edit returns a version of a type with one change, and the ids of the fields that this version declares as dropped.
func (g *generator) edit(l *layout, dropped map[int]bool) *layout {
	next := *l
	switch {
	case l.kind == reflect.Invalid && slices.Contains(numbers, l.leaf):
		next.leaf = pick(g, numbers...)
	case l.kind == reflect.Invalid:
		next.leaf = pick(g, reflect.TypeFor[bool](), reflect.TypeFor[int64]())
	case l.kind == reflect.Array && g.IntN(2) == 0:
		next.length = 1
	case l.kind != reflect.Struct:
		next.elem = g.edit(l.elem, dropped)
	default:
		next.fields = g.editFields(slices.Clone(l.fields), dropped)
	}
	return &next
}

func (g *generator) editFields(fields []field, dropped map[int]bool) []field {
	i := g.IntN(len(fields))
	f := &fields[i]
	isPlain := f.tag == "" && !f.embedded && f.name[0] == 'F'

	switch n := g.IntN(9); {
	case n == 0:
		return append(fields, g.field(1))
	case n == 1 && len(fields) > 1:
		g.lastEdit = removal
		return slices.Delete(fields, i, i+1)
	case n == 2 && isPlain:
		dropped[f.id] = true
		*f = field{name: "_", tag: fmt.Sprintf(`distgear:"dropped=%s"`, f.name), layout: &layout{kind: reflect.Struct}}
	case n == 3 && isPlain:
		f.name, g.lastEdit = f.name+pick(g, "x", "renamed"), renaming
	case n == 5 && isPlain:
		f.name, f.tag, f.layout, g.lastEdit = f.name+"x", pick(g, `json:",omitempty"`, `json:",omitzero"`), pick(g, f.layout, g.layout(1)), recasting
	case n == 4 && isPlain:
		f.name, f.tag = f.name+"x", fmt.Sprintf(`distgear:"was=%s"`, f.name)
	default:
		f.layout = g.edit(f.layout, dropped)
	}
	return fields
}

func (l *layout) goType() reflect.Type {
	switch l.kind {
	case reflect.Invalid:
		return l.leaf
	case reflect.Pointer:
		return reflect.PointerTo(l.elem.goType())
	case reflect.Slice:
		return reflect.SliceOf(l.elem.goType())
	case reflect.Array:
		return reflect.ArrayOf(l.length, l.elem.goType())
	case reflect.Map:
		return reflect.MapOf(reflect.TypeFor[string](), l.elem.goType())
	}

	var fields []reflect.StructField
	for _, f := range l.fields {
		sf := reflect.StructField{Name: f.name, Type: f.layout.goType(), Tag: reflect.StructTag(f.tag), Anonymous: f.embedded}
		if f.name[0] != 'F' {
			sf.PkgPath = "changes"
		}
		fields = append(fields, sf)
	}
	return reflect.StructOf(fields)
}

// fieldOf returns a field of an addressable struct so that it can be used even if it is unexported.
func fieldOf(v reflect.Value, i int) reflect.Value {
	return reflect.NewAt(v.Field(i).Type(), unsafe.Pointer(v.Field(i).UnsafeAddr())).Elem()
}

// fill sets v to a random value. Many parts stay zero, and a few cannot be encoded without loss.
func (g *generator) fill(v reflect.Value, l *layout) {
	if l.kind != reflect.Struct && g.IntN(4) == 0 {
		return
	}

	switch l.kind {
	case reflect.Invalid:
		g.fillLeaf(v)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		g.fill(v.Elem(), l.elem)
	case reflect.Slice, reflect.Array:
		if n := 1 + g.IntN(2); l.kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for i := range v.Len() {
			g.fill(v.Index(i), l.elem)
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range 1 + g.IntN(2) {
			elem := reflect.New(v.Type().Elem()).Elem()
			g.fill(elem, l.elem)
			v.SetMapIndex(reflect.ValueOf(g.text()), elem)
		}
	default:
		for i, f := range l.fields {
			g.fill(fieldOf(v, i), f.layout)
		}
	}
}

func (g *generator) text() string {
	if g.IntN(40) == 0 {
		return "M\xf6ller"
	}
	return pick(g, "a", "b", "<é\"\n>", "\ufffd")
}

func (g *generator) fillLeaf(v reflect.Value) {
	switch p := v.Addr().Interface().(type) {
	case *bool:
		*p = true
	case *string:
		*p = g.text()
	case *time.Time:
		*p = time.Unix(g.Int64N(1<<32), g.Int64N(1e9)).In(time.FixedZone("", pick(g, 0, 0, 0, 3600, 3600, -19800, 19800, 1172)))
	case *[]byte:
		*p = []byte(g.text())
	case **big.Int:
		*p = new(big.Int).Lsh(big.NewInt(g.Int64N(3)), uint(g.IntN(90)))
	case *int8, *int64:
		v.SetInt(pick(g, 7, -100, g.Int64()|1))
	case *uint64:
		*p = pick(g, 7, g.Uint64()|1)
	case *float32, *float64:
		v.SetFloat(pick(g, 7, 0.5, g.Float64()))
	case *any:
		*p = pick[any](g, 0.0, 0.0, 7.0, 7.0, g.Float64(), g.text(), false, 7, int64(1<<53+1))
	}
}

// data has the set parts of a value, by the ids of the fields that lead to them.
type data map[string]string

// dataOf returns the data of the target of a pointer, without the fields that have the tag "-" or are in omitted.
func dataOf(p reflect.Value, l *layout, omitted map[int]bool) data {
	d := data{}
	if !p.IsNil() {
		d.add("", p.Elem(), l, omitted)
	}
	return d
}

func (d data) add(path string, v reflect.Value, l *layout, omitted map[int]bool) {
	switch l.kind {
	case reflect.Invalid:
		d.addLeaf(path, v)
	case reflect.Pointer:
		if !v.IsNil() {
			d[path+"*"] = "set"
			d.add(path+"*", v.Elem(), l.elem, omitted)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if l.kind == reflect.Slice {
				d[fmt.Sprint(path, "#", i)] = "present"
			}
			d.add(fmt.Sprint(path, "/", i), v.Index(i), l.elem, omitted)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			elem := reflect.New(value.Type()).Elem()
			elem.Set(value)
			d[fmt.Sprintf("%s#%q", path, key)] = "present"
			d.add(fmt.Sprintf("%s/%q", path, key), elem, l.elem, omitted)
		}
	default:
		for i, f := range l.fields {
			if f.tag != `json:"-"` && !omitted[f.id] {
				d.add(fmt.Sprint(path, ".", f.id), fieldOf(v, i), f.layout, omitted)
			}
		}
	}
}

// addLeaf writes numbers of all types alike, so that a field may change its type if it keeps its value.
func (d data) addLeaf(path string, v reflect.Value) {
	if v.Kind() == reflect.Interface {
		if v = v.Elem(); v.CanInt() {
			d[path+" type"] = v.Type().String() // JSON has only float64
		}
	}
	if !v.IsValid() || v.IsZero() {
		return
	}

	switch x := v.Interface().(type) {
	case time.Time:
		d[path] = x.UTC().String()
	case *big.Int:
		if x.Sign() != 0 {
			d[path] = x.String()
		}
	case float32, float64:
		d[path] = strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits())
	default:
		d[path] = fmt.Sprint(x)
	}
}

// differences lists the parts in which two values differ.
func (d data) differences(other data) (paths []string) {
	all := maps.Clone(d)
	maps.Copy(all, other)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if d[path] != other[path] {
			paths = append(paths, fmt.Sprintf("%s: %q became %q", path, d[path], other[path]))
		}
	}
	return paths
}
