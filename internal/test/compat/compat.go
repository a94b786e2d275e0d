// Package compat holds DistGear to its promise that what a release stored opens
// whole in every later one.
//
// testdata has, for each format that a release has stored, the directory of a hub
// that was filled by that release. The tests open a copy with the present code and
// find all of it. A change of a stored format adds a directory, and never replaces one:
//
//	go test ./internal/test/compat -run TestStored -fill testdata/format-14.tgz
//
// testdata/copies has the states of a woven server. Their test lies with that server's builds:
//
//	go test ./internal/test/programs/conformance -run TestCopies_Upgrades/kept -fill state-3.tgz
//
// testdata/operated has states with statistics, hidden fields, and an operator's changes and imports:
//
//	go test ./internal/test/programs/conformance -run TestCopies_KeptStatesOfOperators -fill state-3.tgz
//
// testdata/meaning has a state with times as keys and with settings, for TestCopies_StoredValuesMeanTheSame.
package compat
