// Package deps has no code: its tests hold what the tree promises about itself: who may import whom, what is exported (api.txt),
// which test holds which sentence of docs/reference/guarantees.md, which constant has each limit of docs/reference/limits.md,
// and why each dependency is there (docs/adr/dependencies.md).
//
//	go test ./internal/test/deps                          compares
//	go test ./internal/test/deps -run TestAPI -rewrite    rewrites api.txt
package deps
