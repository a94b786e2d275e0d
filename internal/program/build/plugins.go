package build

// This file lets a server that imports package plugin be built as copies. Many do, for an extension that few users load.

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/program/roots"
)

// pluginStandIn is package plugin as on a system that has none. The real one would also change how the program is linked.
const pluginStandIn = `package plugin

import "errors"

type (
	Plugin struct{}
	Symbol interface{}
)

var errCopies = errors.New("distgear: a copy cannot load plugins, whose code the other copies would lack; link their packages into the program")

func Open(path string) (*Plugin, error) { return nil, errCopies }

func (*Plugin) Lookup(name string) (Symbol, error) { return nil, errCopies }
`

// replacePlugins adds to the files of an overlay a stand-in for package plugin, and lets the importers use that.
// It does nothing for a program outside any module, whose import the compiler then refuses.
func replacePlugins(files map[string][]byte, packages []roots.Package, main *module) error {
	importers := slices.DeleteFunc(slices.Clone(packages), func(p roots.Package) bool { return !slices.Contains(p.Imports, "plugin") })
	if main == nil || len(importers) == 0 {
		return nil
	}

	const folder = "/distgear_standin/plugin"
	files[filepath.Join(main.Dir, folder, "plugin.go")] = []byte(pluginStandIn)
	for _, p := range importers {
		for _, name := range p.GoFiles {
			if err := redirectImport(files, filepath.Join(p.Dir, name), "plugin", main.Path+folder); err != nil {
				return err
			}
		}
	}
	return nil
}

// redirectImport changes the path of an import in a file, which may be among the files already.
func redirectImport(files map[string][]byte, path, from, to string) (err error) {
	text := files[path]
	if text == nil {
		if text, err = os.ReadFile(path); err != nil {
			return err
		}
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, parser.ImportsOnly)
	if err != nil {
		return err
	}

	for _, spec := range slices.Backward(file.Imports) {
		if imported, _ := strconv.Unquote(spec.Path.Value); imported == from {
			at := positions.File(spec.Pos()).Offset(spec.Path.Pos())
			text = slices.Concat(text[:at], []byte(strconv.Quote(to)), text[at+len(spec.Path.Value):])
			files[path] = text
		}
	}
	return nil
}
