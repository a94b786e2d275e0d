package runtime

import "internal/abi"

// DGEachLinkedType visits the types without a name that package reflect can find. Each named type has its pointer there.
func DGEachLinkedType(visit func(*abi.Type)) {
	for _, t := range moduleTypelinks(&firstmoduledata) {
		visit(t)
	}
}
