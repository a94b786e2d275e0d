package cli

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/cli/show"
)

// decode decodes JSON from the gateway into the pointer v. Without --json, it also escapes the
// strings in v for a terminal.
func (a *app) decode(raw json.RawMessage, v any) error {
	if err := json.Unmarshal(raw, v); err != nil {
		return exitErrorf(Unknown, "the gateway sent what this version does not know: %w", err)
	}
	if !a.json {
		escapeStrings(reflect.ValueOf(v))
	}
	return nil
}

// escapeForTerminal escapes the strings in the pointer v, unless the output is for programs.
func (c *client) escapeForTerminal(v any) {
	if !c.verbatim {
		escapeStrings(reflect.ValueOf(v))
	}
}

// escapeStrings makes all strings in v safe to write to a terminal. Names, reasons and errors
// come from users and may contain anything. Raw JSON is left unchanged: it has its own escapes,
// and printResult handles the remaining control characters.
func escapeStrings(v reflect.Value) {
	switch v.Kind() { //nolint:exhaustive // others have no text
	case reflect.Pointer:
		if !v.IsNil() {
			escapeStrings(v.Elem())
		}

	case reflect.String:
		if v.CanSet() {
			v.SetString(show.Escape(v.String()))
		}

	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range v.Len() {
			escapeStrings(v.Index(i))
		}

	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				escapeStrings(v.Field(i))
			}
		}

	case reflect.Map:
		if v.Type().Elem().Kind() != reflect.String || v.Type().Key().Kind() != reflect.String {
			return
		}
		for _, k := range v.MapKeys() {
			text := reflect.ValueOf(show.Escape(v.MapIndex(k).String())).Convert(v.Type().Elem())
			key := reflect.ValueOf(show.Escape(k.String())).Convert(k.Type())
			v.SetMapIndex(k, reflect.Value{})
			v.SetMapIndex(key, text)
		}
	}
}

// escapeC1 escapes DEL and the C1 control characters, which JSON may contain unescaped. The
// escapes do not change the value of a JSON string. ESC is kept: users' text has been escaped
// already, so any colour sequence is the command's own.
func escapeC1(text string) string {
	var b strings.Builder
	last := 0
	for i, r := range text {
		if r >= 0x7f && r <= 0x9f {
			fmt.Fprintf(&b, `%s\u%04x`, text[last:i], r)
			last = i + utf8.RuneLen(r)
		}
	}

	if last == 0 {
		return text
	}
	return b.String() + text[last:]
}
