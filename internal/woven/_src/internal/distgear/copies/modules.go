package copies

// This file keeps other programs away from a state, and knows the names that change although the program does not.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
)

// mainModule returns the path of the program's module, or "" if Go has recorded none. It reports whether the program
// also depends on another.
func mainModule(other string) (path string, dependsOnOther bool) {
	for rest := runtime.DGModules(); rest != ""; {
		var line string
		line, rest, _ = stringslite.Cut(rest, "\n")
		kind, line, _ := stringslite.Cut(line, "\t")
		module, _, _ := stringslite.Cut(line, "\t")

		if kind == "mod" {
			path = module
		}
		dependsOnOther = dependsOnOther || kind == "dep" && module == other
	}
	return path, dependsOnOther
}

// releasedModules has the dependencies that the program requires at some version, and not from a directory.
var releasedModules map[string]bool

// isReleased reports whether a type comes from such a module, or from the standard library.
func isReleased(t *abi.Type) bool {
	if releasedModules == nil {
		releasedModules = readReleasedModules()
	}
	s := spineType(t)
	return s.Origin == spine.Library || releasedModules[ownership.moduleOf(s.Package)]
}

func readReleasedModules() map[string]bool {
	released, latest := map[string]bool{}, ""
	for rest := runtime.DGModules(); rest != ""; {
		var line string
		line, rest, _ = stringslite.Cut(rest, "\n")
		kind, line, _ := stringslite.Cut(line, "\t")
		path, version, _ := stringslite.Cut(line, "\t")

		// The line of a replacement follows that of its module. The build itself replaces each module in which it marks a
		// root or a statement, by a link into the module cache: see leaveModuleCache in package build.
		switch isDirectory := stringslite.HasPrefix(version, "(devel)"); kind {
		case "dep":
			latest, released[path] = path, !isDirectory
		case "=>":
			released[latest] = !isDirectory || stringslite.Index(path, "/modules-") >= 0
		}
	}
	return released
}

func (a *amendment) addModule() {
	if module, _ := mainModule(""); module != "" {
		a.facts = append(a.facts, catalogue.OfModule.Note(module, ""))
	}
}

// refuseOtherProgram comes before all other reasons, whose advice would have the user drop that program's data.
func refuseOtherProgram() {
	if state := runtime.DGSetting(protocol.EnvDefaultState); state != "" {
		module, _ := mainModule("")
		refuseState([]string{names.OtherProgram(module, state)})
	}
}

// followMajorVersion lets the packages of this build have the paths of the major version that the state knows.
func followMajorVersion() {
	stored := names.FirstModule()
	own, importsStored := mainModule(stored)
	if own != stored && catalogue.IsSameModule(own, stored) && !importsStored && names.Mentions(stored) {
		upgradeRules.Renamed = append(upgradeRules.Renamed, catalogue.Renaming{Old: stored, New: own})
	}
}

// movedTypes has the names that one type of the standard library has in different releases of Go.
var movedTypes = [...][2]string{{"encoding/json.RawMessage", "encoding/json/jsontext.Value"}}

// followMovedTypes gives these types the names that the state knows. It precedes the first use of any type's name.
func (x *typeTable) followMovedTypes() {
	for _, t := range x.all {
		for _, pair := range movedTypes {
			for i, own := range pair {
				if stored := pair[1-i]; t.HasName() && typeinfo.QualifiedName(t) == own && names.Mentions(stored) && !names.Mentions(own) {
					upgradeRules.Renamed = append(upgradeRules.Renamed, catalogue.Renaming{Old: stored, New: own})
				}
			}
		}
	}
}
