package copies

// This file compares the constants of a build's stored types with those that the state has noted.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"runtime"
)

// addConstants follows the definition of a type. One without constants is compared too: it may have had some.
func (a *amendment) addConstants(t *abi.Type) {
	name := typeinfo.QualifiedName(t)
	if _, pkg := runtime.DGTypeName(t); ownership.moduleOf(pkg) == "" || typeIndex.locals[t] != "" || !typeinfo.IsNumberOrBool(t.Kind()) && t.Kind() != abi.String {
		return
	}

	own := &catalogue.Constants{Type: storedName(t), All: catalogue.ParseConstants(name, t.Kind() == abi.String, typeIndex.constants)}
	for i := range own.All {
		own.All[i].Name = upgradeRules.StoredName(own.All[i].Name)
	}
	a.constants = append(a.constants, own)
}

// addPlainConstants adds the program's enumerations that have no type of their own.
func (a *amendment) addPlainConstants() {
	own := &catalogue.Constants{Type: catalogue.PlainType}
	for _, k := range catalogue.ParseConstants(catalogue.PlainType, false, typeIndex.constants) {
		if module := ownership.moduleOf(k.Package()); module != "" && ownership.modules[module] == spine.Program {
			k.Name = upgradeRules.StoredName(k.Name)
			own.All = append(own.All, k)
		}
	}
	a.constants = append(a.constants, own)
}

func (a *amendment) compareConstants() (reasons, warnings []string) {
	for _, own := range a.constants {
		moreReasons, moreWarnings := names.CompareConstants(own, &upgradeRules, admission.isGranted)
		reasons, warnings = append(reasons, moreReasons...), append(warnings, moreWarnings...)
	}
	return reasons, warnings
}
