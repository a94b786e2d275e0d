package stateview

// This file refuses the changes that copies would ignore or misread, although they fit the stored types.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// settingMark precedes the path of a setting in the Fields of a root. See settings.go of package copies.
const settingMark = "="

var indexesInPath = regexp.MustCompile(`\[\d+\]`)

// A spineObject is one that each copy has made for itself at its start, and onto which it has grafted the stored one.
type spineObject struct {
	settings []string // the paths of fields, without indexes
}

// spineObjectOf returns nil for any other memory.
func (e *editor) spineObjectOf(m *memory) *spineObject {
	if e.spine == nil {
		e.spine = map[uint64]*spineObject{}
		for _, root := range e.heap.Roots() {
			if !protocol.IsDutyRoot(root.Path) {
				e.spine[root.Object] = &spineObject{settings: listSettings(root.Fields)}
			}
		}
	}
	return e.spine[m.object.ID]
}

// listSettings leaves out the former settings, for which a copy has stored a start-up value since.
func listSettings(fields []byte) (settings []string) {
	var shared []string
	for r := (protocol.Reader{Rest: fields}); len(r.Rest) > 0; r.Uint() {
		if path, isSetting := strings.CutPrefix(indexesInPath.ReplaceAllString(r.Text(), ""), settingMark); isSetting {
			settings = append(settings, path)
		} else {
			shared = append(shared, path)
		}
	}
	return slices.DeleteFunc(settings, func(setting string) bool {
		return slices.ContainsFunc(shared, func(path string) bool { return (path == "" || path[0] == '.') && liesWithin(path, setting) })
	})
}

func liesWithin(path, outer string) bool { return strings.HasPrefix(path+".", outer+".") }

// checkWritable precedes a change of a value that is no struct.
func (e *editor) checkWritable(v value) {
	path, spine := "", e.spineObjectOf(v.memory)
	for n := v.Node; n != nil; n = n.Parent {
		if e.catalogue.Number(catalogue.Pinned, n.Type.Name) != 0 {
			e.refuse(status.Conflict, "is part of a %s, whose bytes the program also reads as something else, so only a copy can change it", n.Type.Name)
		}
		if n.Parent == nil {
			break
		}

		// Only the values that copies make after their start have such a field in the state.
		if path = "." + n.Name + path; spine != nil && e.catalogue.HasLateField(n.Parent.Type.Name, catalogue.Field{Name: n.Name, Type: n.Declared.Name}) {
			e.refuse(status.Conflict, "is a field that each copy has for itself, so no copy would see a change")
		}
	}

	if spine != nil && slices.ContainsFunc(spine.settings, func(setting string) bool { return liesWithin(path, setting) }) {
		e.refuse(status.Conflict, "is a setting, of which each copy has its own; change it in the deployment")
	}
}

// checkReplaceable precedes a change of a pointer or an interface.
func (e *editor) checkReplaceable(v value) {
	old := v.leaf()
	if old.To != protocol.ToObject || e.spineObjectOf(v.memory) == nil {
		return
	}

	if target := e.memoryOf(old.Target); target != nil && e.spineObjectOf(target) != nil {
		hasOwnFields := slices.ContainsFunc(target.Element.Form().Nodes, func(n *catalogue.Node) bool { return n.Type == nil && n.Parent.Type.Kind == catalogue.Struct })
		if hasOwnFields || len(e.spineObjectOf(target).settings) > 0 {
			e.refuse(status.Conflict, "leads to a %s in which each copy has fields of its own, and those would be lost; set its other fields instead", target.Element.Form().Top.Type.Name)
		}
	}
}
