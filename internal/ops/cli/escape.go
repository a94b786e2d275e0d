package cli

import (
	"encoding/json"
	"reflect"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// decode decodes JSON from the gateway into the pointer v. Without --json, it also escapes the
// strings in v for a terminal.
func (a *app) decode(raw json.RawMessage, v any) error {
	if err := json.Unmarshal(raw, v); err != nil {
		return command.Errorf(command.Unknown, "the gateway sent a response that this version does not understand: %w", err)
	}
	if !a.JSON {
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
// and PrintResult handles the remaining control characters.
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
