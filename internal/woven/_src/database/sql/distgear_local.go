package sql

// This file recognises the databases that a member opens by itself, since they lie in a local folder. Home would look
// for the file on its own machine, and perhaps create an empty one.

import (
	"internal/distgear/member"
	"reflect"
	"runtime"
	"strings"
)

// dgConnectorDepth is the number of pointers, interfaces and structs through which a connector may lead to its path.
const dgConnectorDepth = 5

// dgOpen runs the function that opens a data source or a connector, in the process that is to have the database.
func dgOpen(source any, open func()) {
	if runtime.DGInMember() && member.HasLocalFolders && dgLeadsToLocalFile(reflect.ValueOf(source), dgConnectorDepth) {
		member.BeforeOwnDatabase()
		open()
	} else {
		dgCall(member.HomeIfElsewhere(), open)
	}
}

func dgLeadsToLocalFile(v reflect.Value, depth int) bool {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return dgNamesLocalFile(v.String())
	case depth == 0:
	case kind == reflect.Pointer, kind == reflect.Interface:
		return dgLeadsToLocalFile(v.Elem(), depth-1)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if dgLeadsToLocalFile(v.Field(i), depth-1) {
				return true
			}
		}
	}
	return false
}

// dgNamesLocalFile reports whether a data source has the path of a file in a local folder. Those of servers have a host,
// a user or pairs of keys and values, and none of their words must pass for a relative path.
func dgNamesLocalFile(source string) bool {
	source, _, _ = strings.Cut(source, "?")
	if scheme, path, _ := strings.Cut(source, ":"); scheme == "file" || strings.HasPrefix(path, "///") {
		return dgIsLocal(strings.TrimPrefix(path, "//"))
	}
	if !strings.ContainsAny(source, ":@=") || strings.HasPrefix(source, "/") {
		return dgIsLocal(source)
	}

	for _, pair := range strings.Fields(strings.ReplaceAll(source, ";", " ")) {
		if _, value, _ := strings.Cut(pair, "="); strings.Contains(value, "/") && dgIsLocal(value) {
			return true
		}
	}
	return false
}

func dgIsLocal(path string) bool {
	if path == "" || path == ":memory:" {
		return false
	}
	name, _ := member.Locate("", path)
	return member.IsInLocalFolder(name)
}
