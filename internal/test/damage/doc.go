// Package damage holds seeded trials in which real hub processes are killed, and their files are
// damaged: no acknowledged write may be lost without an error, and a kill alone is no damage.
//
//	DISTGEAR_TRIALS=1000 go test ./internal/test/damage -timeout 0
//
// A trial that fails is repeated by its name, with the same DISTGEAR_SEED. The seed fixes its steps,
// but not the moments at which the kills arrive.
package damage
