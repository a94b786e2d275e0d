package copies

// This file tells the catalogue what the keys hidden and shown list. A note goes out with the definition of its type, and
// so ahead of all values.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// secretLists has the entries of the two keys. It is constant from the join on.
var secretLists struct{ hidden, shown []string }

func configureSecrets() {
	secretLists.hidden = lite.SplitList(runtime.DGSetting(protocol.EnvHidden))
	secretLists.shown = lite.SplitList(runtime.DGSetting(protocol.EnvShown))
}

// noteSecret records what the lists say about a stored name. isIn reports whether some entries name it.
func (a *amendment) noteSecret(name string, isIn func(entries []string) bool) {
	if a.secrets == nil {
		a.secrets = map[string]bool{}
	}

	// Only a join shows something again. Later on, the copy would overrule a newer build that has hidden it.
	if isIn(secretLists.hidden) {
		a.secrets[name] = true
	} else if !admission.isGranted && !a.secrets[name] && isIn(secretLists.shown) {
		a.secrets[name] = false
	}
}

func hasSecretLists() bool { return len(secretLists.hidden)+len(secretLists.shown) > 0 }

// addSecretsOf is for a type that the amendment defines.
func (a *amendment) addSecretsOf(t *abi.Type) {
	if !hasSecretLists() {
		return
	}

	described, owner := spineType(t), catalogue.WithoutArguments(storedName(t))
	a.noteSecret(owner, described.IsListed)
	if t.Kind() != abi.Struct {
		return
	}
	for i := range t.StructType().Fields {
		a.noteSecret(owner+"."+storedNameOfField(t, i), func(entries []string) bool { return ownership.plan.Lists(entries, described, i) })
	}
}

// addSecretsOfState is for the roots, and for what only the state still has, such as a dropped field.
func (a *amendment) addSecretsOfState() {
	for _, r := range thisCopy.roots {
		a.noteSecret(r.storedName(), func(entries []string) bool { return lite.Contains(entries, r.source) })
	}

	for _, list := range [...][]string{secretLists.hidden, secretLists.shown} {
		for _, entry := range list {
			for _, name := range names.NamesEndingWith(upgradeRules.StoredName(entry)) {
				a.noteSecret(name, func(entries []string) bool { return lite.Contains(entries, entry) })
			}
		}
	}
}

func (a *amendment) entriesOfSecrets() (entries []string) {
	for name, hide := range a.secrets {
		for _, note := range names.NotesToHide(name, hide) {
			entries = append(entries, note.Entry())
		}
	}
	lite.SortBy(entries, func(a, b string) bool { return a < b })
	return entries
}
