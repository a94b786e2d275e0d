package main

// This file has values that point to code and to constants.

import (
	"embed"
	"encoding/json"
	"fmt"
	htmltemplate "html/template"
	"io"
	"io/fs"
	"os"
	"strings"
	"text/template"
	"unicode"
)

//go:embed page.txt
var files embed.FS

type kept struct {
	text  *template.Template
	html  *htmltemplate.Template
	files fs.FS
	table *unicode.RangeTable
	call  func() any
	other any
}

type supplier[T any] interface{ supply() T }

type well struct{ depth int }

func (w *well) supply() *well { return &well{w.depth + 1} }

//go:noinline
func drawing[T any](from supplier[T]) func() any { return func() any { return from.supply() } }

//go:noinline
func returning[T any](value T) func() T { return func() T { return value } }

func shout(text string) string { return text + "!" }

func newKept(name string) *kept {
	k, functions := new(kept), map[string]any{"shout": shout, "upper": strings.ToUpper}
	switch name {
	case "text":
		k.text = template.Must(template.New("").Funcs(functions).Parse("{{upper . | shout}}"))
	case "html":
		k.html = htmltemplate.Must(htmltemplate.New("").Funcs(functions).Parse("<b>{{shout .}}</b>"))
		k.use(name) // this adds the functions that escape
	case "files":
		k.files = files
	case "table":
		k.table = unicode.Letter
	case "generic":
		k.call = drawing[*well](&well{1})
	case "error":
		k.other = returning(io.EOF)
	case "book":
		k.other = &book{Title: "Emma"}
	case "json":
		k.other = []json.RawMessage{[]byte("{}")}
	case "bound":
		k.other = &os.Args
	default:
		k.other = ownSample(name)
	}
	return k
}

func (k *kept) use(name string) any {
	var text strings.Builder
	switch name {
	case "text":
		return fmt.Sprint(k.text.Execute(&text, "hi"), " ", text.String())
	case "html":
		return fmt.Sprint(k.html.Execute(&text, "a<b"), " ", text.String())
	case "files":
		content, err := fs.ReadFile(k.files, "page.txt")
		return fmt.Sprint(err, " ", string(content))
	case "table":
		return fmt.Sprint(unicode.Is(k.table, 'é'), k.table == unicode.Letter)
	case "generic":
		return k.call().(*well).depth
	case "error":
		return k.other.(func() error)() == io.EOF
	case "book":
		return k.other.(*book).Title
	case "json":
		return string(k.other.([]json.RawMessage)[0])
	}
	return k != nil
}
