//go:build linux && (amd64 || arm64)

package conformance

// This file sets random values of random types through a gateway, and compares a model, the hub and real copies.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestEdits_CopiesReadWhatWasSet(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	g := &sampler{Rand: rand.New(rand.NewPCG(testkit.Seed(t), 0))}
	model := g.zero(g.newStruct("data", 24, 3))

	dir := filepath.Join(t.TempDir(), "edited")
	must(t, os.CopyFS(dir, os.DirFS("testdata/copies/edited")))
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module edited\n\ngo 1.26\n"), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "types.go"), []byte("package main\n\nimport \"time\"\n\nvar _ time.Time\n"+g.source), 0o600))

	hubs := startHubProcesses(t, filepath.Join(build(t, plain, "../../../../cmd", "distgear"), "distgear"), 1)
	server := buildCopies(t, dir).withStateAt(relay.Config{Hub: hubs.addresses[0], Name: "edited", Build: "one", TTL: testkit.TTL})
	server.options.Modes = []string{protocol.ModeVerify}
	state := editedState{t, "http://" + hubs.gateways[0] + "/v1/states/edited"}

	compare := func(who, got string) {
		t.Helper()
		if got, want := canonicalJSON(t, got), canonicalJSON(t, model.json(false)); got != want {
			t.Fatalf("%s has\n%.3000s\nwant\n%.3000s\nwith the types%s", who, got, want, g.source)
		}
	}
	edit := func() {
		verb, path, value := g.edit(model)
		state.call("POST", "/"+verb, `{"path":`+strconv.Quote("srv.data[0]"+path)+value+`}`)
		compare("after "+verb+" "+path+" the hub", state.show())
	}

	// Each round changes the state beside two copies, and then without any.
	for range testkit.Sized(1, 4) {
		copies := []*runningCopy{server.start(t), server.start(t)}
		for _, c := range copies {
			compare("a new copy", c.ask("read"))
		}
		for i := range testkit.Sized(30, 60) {
			edit()
			compare("a running copy", copies[i%2].ask("read"))
		}

		before := len(state.show())
		compare("a running copy", copies[0].ask("rewrite"))
		if after := len(state.show()); after != before {
			t.Fatalf("the hub has %d bytes after a copy has assigned all keys again, and had %d", after, before)
		}

		for _, c := range copies {
			c.kill(t)
		}
		for range testkit.Sized(10, 40) {
			edit()
		}
	}
	compare("the last copy", server.start(t).ask("read"))
}

type editedState struct {
	t   *testing.T
	url string
}

func (s editedState) call(method, rest, body string) []byte {
	s.t.Helper()
	for deadline := time.Now().Add(testkit.Patience); ; {
		request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+rest, strings.NewReader(body))
		must(s.t, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		must(s.t, err)
		answer, err := io.ReadAll(response.Body)
		must(s.t, err)
		must(s.t, response.Body.Close())

		// On an overloaded machine the copies may not pause in time, and nothing has happened then.
		if bytes.Contains(answer, []byte("ry again")) && bytes.Contains(answer, []byte(`"never ran"`)) && time.Now().Before(deadline) {
			continue
		}
		if response.StatusCode != http.StatusOK {
			s.t.Fatalf("%s %.2000s: %s", rest, body, answer)
		}
		return answer
	}
}

func (s editedState) show() string {
	var shown struct{ Value json.RawMessage }
	must(s.t, json.Unmarshal(s.call("GET", "?limit=10000&path=srv.data[0]", ""), &shown))
	return string(shown.Value)
}

// canonicalJSON orders the members of objects, and the entries of maps that are arrays.
func canonicalJSON(t *testing.T, text string) string {
	t.Helper()
	var order func(v any) string
	order = func(v any) string {
		var parts []string
		switch v := v.(type) {
		case map[string]any:
			for name, member := range v {
				parts = append(parts, strconv.Quote(name)+":"+order(member))
			}
			slices.Sort(parts)
			return "{" + strings.Join(parts, ",") + "}"
		case []any:
			for _, element := range v {
				parts = append(parts, order(element))
			}
			if len(parts) > 0 && strings.HasPrefix(parts[0], `{"key":`) {
				slices.Sort(parts)
			}
			return "[" + strings.Join(parts, ",") + "]"
		}
		return fmt.Sprintf("%#v", v)
	}

	var v any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return order(v)
}

// A sampleType is a type of Go. Its kind is struct, *, [], [3] or map, or else its name.
type sampleType struct {
	name, kind string
	key        *sampleType
	parts      []*sampleType // the fields, or the element
}

// A sampleValue is the model of a value.
type sampleValue struct {
	*sampleType
	shown, written string // the JSON of a single value, or null
	keys           []string
	values         []*sampleValue
}

// A sampler makes types and values. It makes few large values, so that one answer has the whole state.
type sampler struct {
	*rand.Rand
	source string
	names  int
	large  int
}

var (
	sampleScalars = strings.Fields("bool int8 int16 uint32 int64 uint64 float32 float64 string string []byte time.Time time.Duration any")
	sampleKeys    = strings.Fields("string string int16 uint64 float64 point [2]int16")
)

func (g *sampler) newStruct(name string, fields, depth int) *sampleType {
	t, source := &sampleType{name: name, kind: "struct"}, ""
	for i := range fields {
		t.parts = append(t.parts, g.newType(depth))
		source += fmt.Sprintf("\tF%d %s\n", i, t.parts[i].name)
	}
	g.source += "\ntype " + name + " struct {\n" + source + "}\n"
	return t
}

func (g *sampler) newType(depth int) *sampleType {
	kind := []string{"", "struct", "*", "[]", "[3]", "map", "map"}[g.IntN(7)]
	if depth == 0 || kind == "" {
		name := sampleScalars[g.IntN(len(sampleScalars))]
		return &sampleType{name: name, kind: name}
	}
	if kind == "struct" {
		g.names++
		return g.newStruct(fmt.Sprint("t", g.names), 1+g.IntN(4), depth-1)
	}

	element := g.newType(depth - 1 - g.IntN(depth))
	t := &sampleType{name: kind + element.name, kind: kind, parts: []*sampleType{element}}
	if kind == "map" {
		key := sampleKeys[g.IntN(len(sampleKeys))]
		t.name, t.key = "map["+key+"]"+element.name, &sampleType{name: key, kind: key}
	}
	return t
}

func (g *sampler) zero(t *sampleType) *sampleValue {
	v := &sampleValue{sampleType: t}
	switch t.kind {
	case "struct":
		for _, field := range t.parts {
			v.values = append(v.values, g.zero(field))
		}
	case "[3]":
		v.values = []*sampleValue{g.zero(t.parts[0]), g.zero(t.parts[0]), g.zero(t.parts[0])}
	case "*", "[]", "map", "[]byte", "any":
		v.shown = "null"
	case "bool":
		v.shown = "false"
	case "string":
		v.shown = `""`
	case "time.Time":
		v.shown = `"0001-01-01T00:00:00Z"`
	default:
		v.shown = "0"
	}
	v.written = v.shown
	return v
}

func (g *sampler) newValue(t *sampleType) *sampleValue {
	v := g.zero(t)
	if g.IntN(8) == 0 {
		return v
	}

	length := g.IntN(4)
	if len(t.parts) == 1 && len(t.parts[0].parts) == 0 && t.kind != "*" && t.kind != "[3]" && t.kind != "struct" && g.large < 3 && g.IntN(6) == 0 {
		length, g.large = protocol.LazyEntries+100, g.large+1
	}

	switch t.kind {
	case "struct", "[3]":
		for i, old := range v.values {
			v.values[i] = g.newValue(old.sampleType)
		}
	case "*":
		v.shown, v.values = "", []*sampleValue{g.newValue(t.parts[0])}
	case "[]", "map":
		for v.shown = ""; len(v.values) < length; {
			g.add(v)
		}
	default:
		v.shown, v.written = g.newScalar(t.kind, length <= 4 && g.IntN(400) == 0)
	}
	return v
}

func (g *sampler) add(v *sampleValue) {
	for v.kind == "map" && len(v.keys) == len(v.values) {
		if key, _ := g.newScalar(v.key.kind, false); !slices.Contains(v.keys, key) {
			v.keys = append(v.keys, key)
		}
	}
	v.values = append(v.values, g.newValue(v.parts[0]))
}

func (g *sampler) newScalar(kind string, isLong bool) (shown, written string) {
	bits := []uint64{g.Uint64(), g.Uint64(), uint64(g.IntN(3)), math.MaxUint64, 1 << 63}[g.IntN(5)]
	text := []string{"a", "<é>", `"]`, " b."}[g.IntN(4)] + strconv.Itoa(g.IntN(1000))
	if isLong {
		text += strings.Repeat("long", 300)
	}

	var v any
	switch kind {
	case "bool":
		v = bits%2 == 0
	case "int8":
		v = int8(bits)
	case "int16":
		v = int16(bits)
	case "uint32":
		v = uint32(bits)
	case "int64":
		v = int64(bits)
	case "uint64":
		v = bits
	case "float32", "float64":
		v = float64(int16(bits)) / 4
	case "string":
		v = text
	case "[]byte":
		v = map[string][]byte{"$base64": []byte("\x00" + text)}
	case "[2]int16":
		v = [2]int16{int16(bits), int16(g.IntN(2))}
	case "point":
		v = map[string]any{"X": int16(bits), "Name": text}
	case "time.Time":
		at := time.Unix(int64(int32(bits)), int64(g.IntN(1e9)))
		return at.UTC().Format(`"` + time.RFC3339Nano + `"`), at.In(time.FixedZone("", 3600)).Format(`"` + time.RFC3339Nano + `"`)
	case "time.Duration":
		return fmt.Sprint(int32(bits)), strconv.Quote(time.Duration(int32(bits)).String())
	case "any":
		if name := []string{"int", "string", "main.point", "*main.point"}[g.IntN(4)]; strings.Contains(name, "point") {
			v = map[string]any{"$type": name, "X": int16(bits), "Name": text}
		} else {
			shown, _ = g.newScalar(strings.Replace(name, "int", "int64", 1), isLong)
			return shown, `{"$type":"` + name + `","$value":` + shown + `}`
		}
	}
	encoded, _ := json.Marshal(v)
	return string(encoded), string(encoded)
}

func (v *sampleValue) json(asWritten bool) string {
	if v.shown != "" && asWritten {
		return v.written
	} else if v.shown != "" {
		return v.shown
	}

	hasPairs := v.kind == "map" && (v.key.kind == "float64" || v.key.kind == "point" || v.key.kind == "[2]int16")
	var parts []string
	for i, inner := range v.values {
		switch part := inner.json(asWritten); {
		case v.kind == "struct":
			parts = append(parts, fmt.Sprintf(`"F%d":%s`, i, part))
		case hasPairs:
			parts = append(parts, `{"key":`+v.keys[i]+`,"value":`+part+`}`)
		case v.kind == "map" && v.key.kind == "string":
			parts = append(parts, v.keys[i]+":"+part)
		case v.kind == "map":
			parts = append(parts, `"`+v.keys[i]+`":`+part)
		default:
			parts = append(parts, part)
		}
	}

	switch joined := strings.Join(parts, ","); {
	case v.kind == "*":
		return joined
	case v.kind == "struct" || v.kind == "map" && !hasPairs:
		return "{" + joined + "}"
	default:
		return "[" + joined + "]"
	}
}

// edit changes a random part of a value that has parts, and returns the request. value is its member of the body, if any.
func (g *sampler) edit(v *sampleValue) (verb, path, value string) {
	if v.kind == "*" {
		return g.edit(v.values[0])
	}

	i, isNew := g.IntN(max(len(v.values), 1)), v.kind == "map" && (len(v.values) == 0 || g.IntN(4) == 0)
	if isNew {
		i, v.shown = len(v.values), ""
		g.add(v)
	}
	switch path = "[" + strconv.Itoa(i) + "]"; v.kind {
	case "struct":
		path = ".F" + strconv.Itoa(i)
	case "map":
		path = "[" + v.keys[i] + "]"
	}

	switch {
	case isNew:
	case v.values[i].hasParts() && g.IntN(5) > 0:
		verb, rest, value := g.edit(v.values[i])
		return verb, path + rest, value
	case (v.kind == "map" || v.kind == "[]") && g.IntN(2) == 0:
		if v.values = slices.Delete(v.values, i, i+1); v.kind == "map" {
			v.keys = slices.Delete(v.keys, i, i+1)
		}
		return "delete", path, ""
	default:
		v.values[i] = g.newValue(v.values[i].sampleType)
	}
	return "set", path, `,"value":` + v.values[i].json(true)
}

func (v *sampleValue) hasParts() bool {
	if v.kind == "*" && len(v.values) > 0 {
		return v.values[0].json(false) != "null" && v.values[0].hasParts()
	}
	return len(v.values) > 0 || v.kind == "map"
}
