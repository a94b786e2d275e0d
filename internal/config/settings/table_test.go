package settings

import (
	"reflect"
	"strings"
	"testing"
)

// TestGroups_Names: the names of a setting are spellings of one word, and no two settings share a name.
func TestGroups_Names(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range All() {
		name := s.Name()
		if seen[name] || s.Help == "" || s.Key != "" && s.value == nil {
			t.Errorf("%q is repeated or incomplete", name)
		}
		seen[name] = true

		flag := strings.ReplaceAll(name, "_", "-")
		if name == "origins" {
			flag = "origin" // it is repeated for each
		}
		for _, spelling := range [][2]string{
			{s.Variable, envPrefix + strings.ToUpper(name)}, {s.Flag, flag}, {strings.ToLower(s.Field), strings.ReplaceAll(name, "_", "")},
		} {
			if got, want := spelling[0], spelling[1]; got != "" && got != want {
				t.Errorf("%s is also called %s, want %s", name, got, want)
			}
		}
	}
}

// TestGroups_Fields: each field of Settings has exactly one row. A row that was copied
// from another could otherwise set that row's field.
func TestGroups_Fields(t *testing.T) {
	var s Settings
	var visit func(prefix string, v reflect.Value)
	visit = func(prefix string, v reflect.Value) {
		for field, value := range v.Fields() {
			switch value.Kind() {
			case reflect.Struct:
				visit(field.Name+".", value)
				continue
			case reflect.Slice:
				value.Set(reflect.ValueOf([]string{}))
			case reflect.Map:
				value.Set(reflect.MakeMap(field.Type))
			case reflect.Pointer:
				value.Set(reflect.New(field.Type.Elem()))
			case reflect.Bool:
				value.SetBool(true)
			default:
				value.Set(reflect.ValueOf(1).Convert(field.Type))
			}

			var rows []string
			for _, setting := range All() {
				if setting.isSet(&s) {
					rows = append(rows, setting.Name())
				}
			}
			value.SetZero()
			if field.Name != "Warnings" && (len(rows) != 1 || !strings.EqualFold(strings.ReplaceAll(rows[0], "_", ""), field.Name) && rows[0] != "run") {
				t.Errorf("%s%s is set by %q", prefix, field.Name, rows)
			}
		}
	}
	visit("", reflect.ValueOf(&s).Elem())
}

func TestFill_UnknownKeys(t *testing.T) {
	err := new(Settings).Fill(write(t, "x: 1\nrots: main.srv\n"))
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{
		"line 1: unknown key x\n", "line 2: unknown key rots; did you mean roots?\n",
		"\n  for nodes and hubs: cluster, ", "\n  for unchanged programs: home, ", "\n  for copies of a server: roots, ", "c_anywhere",
	} {
		if strings.Count(err.Error(), want) != 1 {
			t.Errorf("want %q once in:\n%v", want, err)
		}
	}
}

// TestFill_Overridden: what takes precedence hides a value of a later source, even if it is zero or that value is invalid.
func TestFill_Overridden(t *testing.T) {
	t.Setenv("DISTGEAR_TLS_OPTIONAL", "no")
	t.Setenv("DISTGEAR_TTL", "soon")
	t.Setenv("DISTGEAR_LEASE", "5s")
	s := Settings{TTL: 1}
	if err := s.Fill(write(t, "tls_optional: true\nno_direct: yes\nlease: never\n")); err != nil || s.TLSOptional || !s.NoDirect || s.TTL != 1 {
		t.Errorf("filled %+v, %v", s, err)
	}
}

func TestFlagValue(t *testing.T) {
	var s Settings
	for _, flag := range [][2]string{{"home", "a,b"}, {"home", "c"}, {"spread", ""}, {"durable", "F"}, {"retain_bytes", "1k"}} {
		if err := Named(flag[0]).FlagValue(&s).Set(flag[1]); err != nil {
			t.Fatal(err)
		}
	}

	t.Setenv("DISTGEAR_DURABLE", "true")
	err := s.Fill(write(t, "home: x\nspread: all\nretain_bytes: 1G\n"))
	if err != nil || strings.Join(s.Home, " ") != "a b c" || len(s.Spread) > 0 || s.Run.Durable != "false" || s.RetainBytes != 1024 {
		t.Errorf("filled %+v, %v", s, err)
	}
}
