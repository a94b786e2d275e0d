// Package generated judges durable runs and tasks with programs that nobody has written.
//
// A trial is a random program, perhaps with a random edit, and a few runs and tasks of it. The trials of a batch share
// a cluster in a bubble, and so its faults and its deploy:
//
//  1. The runs are raised. Nodes are killed, leave and are cut off, the hub restarts, and some runs are cancelled.
//  2. Meanwhile a deploy replaces the programs by their edited versions.
//  3. The model judges the runs that have ended. An operator retries or forks some that have failed, and cancels
//     some that are parked.
//  4. If work is parked, the deploy is taken back. Then all work must end, and the model judges it again.
//
// The model's rule is in model_test.go. A replica of the ledger, the shadow, is restored from snapshots again and
// again, and must keep the digest of the hub's own state.
//
//	go test ./internal/test/library/generated                      # always the same sample
//	make soak STEPS=generated                                      # 5,000 new trials
//	go test ./internal/test/library/generated -run Trials -from 1234 -trials 1 -count 20
//
// The flag -without turns features, edits and faults off.
//
// A seed decides the program, the edit and the faults, but not the order of goroutines. So a failure may need several
// attempts to show again, and may need the other trials of its batch.
package generated
