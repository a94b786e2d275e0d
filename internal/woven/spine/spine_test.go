package spine

import (
	"slices"
	"testing"
)

func structOf(origin Origin, pkg, name string, fields ...Field) *Type {
	return &Type{Kind: Struct, Origin: origin, Package: pkg, PackageName: pkg, Name: name, Fields: fields}
}

func of(kind Kind, element *Type) *Type { return &Type{Kind: kind, Key: &Type{}, Elem: element} }

func TestSurvey(t *testing.T) {
	number, function, methods := &Type{}, &Type{Kind: Func}, &Type{Kind: Interface}
	lock, items := Field{Name: "mu", Type: structOf(Library, "sync", "Mutex")}, Field{Name: "items", Type: of(Map, number)}
	server := structOf(Program, "main", "server")
	user := structOf(Program, "main", "user", Field{Name: "inbox", Type: of(Chan, number)}, Field{Name: "server", Type: of(Pointer, server)})
	server.Fields = []Field{
		lock,
		{Name: "addr", Type: number},
		{Name: "port", Type: number},
		{Name: "admin", Type: of(Pointer, user)}, // data, although it comes before the map
		{Name: "users", Type: of(Map, of(Pointer, user))},
		{Name: "next", Type: of(Pointer, structOf(Library, "math/big", "Int"))},
		{Name: "log", Type: of(Pointer, structOf(Library, "log", "Logger"))},
		{Name: "done", Type: of(Chan, number)},
		{Name: "queue", Type: of(Chan, number)},
		{Name: "listeners", Type: of(Slice, function)},
		{Name: "clock", Type: methods, Dynamic: of(Pointer, structOf(Program, "main", "clock"))},
		{Name: "store", Type: methods, Dynamic: of(Pointer, structOf(Program, "main", "store", lock, items, Field{Name: "now", Type: function}))},
		{Name: "cache", Type: of(Pointer, structOf(Dependency, "lru", "Cache", lock, items))},
		{Name: "client", Type: of(Pointer, structOf(Dependency, "db", "Client", lock, Field{Name: "conn", Type: methods}))},
	}

	roots := []Root{{"main.srv", of(Pointer, server)}}
	plan := Survey(roots, Rules{Own: []string{"main.server.addr", "main.srv.port", "main.srv.prot"}, Shared: []string{"main.server.queue"}})
	var own []string
	for _, v := range plan.Verdicts {
		if v.Own {
			own = append(own, v.Owner.Fields[v.Index].Name)
		}
	}

	if want := []string{"addr", "port", "log", "done", "listeners", "clock", "client", "now"}; !slices.Equal(own, want) {
		t.Errorf("own fields %v, want %v", own, want)
	}
	if plan.IsSpine(user) || plan.Verdict(user, 0).Own {
		t.Error("an element of a map is no data")
	}
	if got := plan.UnknownPaths(roots); !slices.Equal(got, []string{"main.srv.prot"}) {
		t.Errorf("unknown paths %v", got)
	}
}

func TestSurvey_Settings(t *testing.T) {
	text, lock := &Type{}, Field{Name: "mu", Type: structOf(Library, "sync", "Mutex")}
	config := structOf(Program, "main", "config",
		Field{Name: "secret", Type: text},
		Field{Name: "seed", Type: text},
		Field{Name: "db", Type: structOf(Program, "main", "db", Field{Name: "password", Type: text})},
		Field{Name: "cache", Type: of(Pointer, structOf(Program, "main", "cache", lock, Field{Name: "hits", Type: text}))})
	server := structOf(Program, "main", "server", Field{Name: "config", Type: of(Pointer, config)}, Field{Name: "count", Type: text})

	plan := Survey([]Root{{"main.srv", of(Pointer, server)}}, Rules{Settings: []string{"main.server.config"}, Shared: []string{"main.config.seed"}})
	var own []string
	for _, v := range plan.Verdicts {
		if v.Own {
			own = append(own, v.Name)
		}
		if v.Unstored || v.Own != (v.Setting != NoSetting) {
			t.Errorf("%s has the verdict %+v", v.Name, v)
		}
	}
	if want := []string{"main.server.config", "main.config.secret", "main.config.db", "main.db.password"}; !slices.Equal(own, want) {
		t.Errorf("settings %v, want %v", own, want)
	}
}
