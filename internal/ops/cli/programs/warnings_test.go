package programs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

func TestWarnOfSettings(t *testing.T) {
	t.Parallel()
	const roots, unread = "roots: main.store", "cmd/server/distgear.yaml names roots and is not read"
	for _, c := range []struct {
		top, beside string // the files in the module's folder and in the package's
		dir, target string
		want        string // empty means no warning
	}{
		{top: roots + "\nown: main.a.b\nshared: main.a.c\nstate: shop", target: "./cmd/server"},
		{top: roots, target: "./..."},
		{top: roots, beside: "home: all", dir: "cmd/server"},
		{top: "home: main.log\nspread: all"},
		{top: "home: all", dir: "cmd/server"},

		{top: "own: main.a.b\nstate: shop", want: "has own, state but no roots"},
		{top: "roots:\njoin: main.serve", want: "has join but no roots"},
		{top: roots + "\nspread: all", want: "copies ignore spread"},
		{top: roots + "\nown: lru.C.hits\nshared: example.com/lru.C.hits", want: "lru.C.hits in both own and shared, so each copy has its own"},
		{top: roots + "\nown: main.store", want: "main.store in both roots and own"},
		{top: "home: main.work\nspread: main.work", want: "main.work in both home and spread"},

		{beside: roots, target: "./cmd/server", want: unread},
		{beside: roots, target: "cmd/server/main.go", want: unread},
		{beside: roots, target: "./cmd/...", want: unread},
		{beside: roots, target: "example.com/m/cmd/server", want: unread},
		{top: "roots: main.other", beside: roots, target: "./cmd/server", want: unread},
		{top: roots, dir: "cmd/server", want: "distgear.yaml names roots and is not read"},
		{beside: "home: all", target: "./cmd/server", want: "cmd/server/distgear.yaml is not read"},
	} {
		module := t.TempDir()
		err := os.MkdirAll(filepath.Join(module, "cmd/server"), 0o700)
		for name, text := range map[string]string{
			"go.mod": "module example.com/m", "cmd/server/main.go": "package main", "distgear.yaml": c.top, "cmd/server/distgear.yaml": c.beside,
		} {
			if text != "" {
				err = errors.Join(err, os.WriteFile(filepath.Join(module, name), []byte(text+"\n"), 0o600))
			}
		}
		if err != nil {
			t.Fatal(err)
		}

		var said strings.Builder
		(&app{Env: &command.Env{Errs: &said}}).warnOfSettings(t.Context(), goArgs{dir: filepath.Join(module, c.dir)}, strings.Fields(c.target))
		if got := filepath.ToSlash(said.String()); !strings.Contains(got, c.want) || strings.Count(got, "\n") != min(len(c.want), 1) {
			t.Errorf("%+v: got %q", c, got)
		}

		if strings.HasPrefix(c.target, "./") || c.target == "" {
			said.Reset()
			args := goArgs{dir: filepath.Join(module, c.dir), rest: strings.Fields("-run Some " + c.target)}
			(&app{Env: &command.Env{Errs: &said}}).warnOfIgnoredRoots(t.Context(), args)
			want := strings.Contains(c.beside, roots) || strings.Contains(c.top, roots) && (c.dir == "" || c.beside == "")
			if strings.Contains(said.String(), "ignores the roots") != want {
				t.Errorf("%+v: distgear test says %q", c, &said)
			}
		}
	}
}
