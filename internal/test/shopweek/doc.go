// Package shopweek tests that durable events, tasks and shared objects keep their promises through
// what is normal in production. It has only tests, which use the public API. The main one is a seeded
// scenario, a week of a shop, in real processes.
//
//	DISTGEAR_TESTS=whole go test ./internal/test/shopweek                 # one hub, 12 deploys
//	go test -v -timeout 1h ./internal/test/shopweek -run Week -long       # three hubs, 102 deploys
//
// Webhooks raise orders, which have children, rollbacks, approvals and signals. The programs are
// deployed again and again and are away for a while, the bank is down, a backlog builds up, hubs are
// killed, and at the end every webhook comes again. The seed decides the orders and the deploys, but
// not how the processes interleave.
//
// All week long the programs contend for a mutex and in an election, with functions that need a moment
// to stop. The workers take items from a queue, and run durable tasks that wait for tasks.
//
// Some orders are raised in transactions, of which some roll back. All have their customer as a label and
// as a key, and the bank has limits. One carrier is broken until Friday, when an operator retries its
// orders. Beside the orders there are the regulars: patrols, whose schedules must not overlap; debounced
// edits of a price list; baskets, which signals raise and which continue in rounds; and a long step that
// loads a large catalogue. All values are sealed, and the key is rotated.
//
// # The judge
//
// Every effect is a request to a book in the test's process, which DistGear does not know. The book
// records each request, also a repeated one. The test fails unless:
//
//   - each accepted order ends as its input says, and no run is ever parked;
//   - each order is paid once, or paid once and refunded, or not paid if it ended before that;
//   - a refund that keeps failing is reported as stuck, and then succeeds without an operator;
//   - a repeated webhook gives the same run, and a repeated task the same result;
//   - each accepted signal was received by its handler, or is listed as untaken;
//   - a schedule has at most two runs for the time in which its handlers were away;
//   - no task fails or is parked, and a parent has the results of its children, of which each has its
//     effect once unless it is idempotent;
//   - the mutex and the election never have two holders, and their fencing tokens grow;
//   - each item of the queue is taken once;
//   - a transaction has stored its order, raised it and submitted its invoice, or done none of these;
//   - a customer's label finds exactly that customer's orders, and their children;
//   - the repair retries exactly the carrier's failed orders, and each then has one payment that stands;
//   - the bank never has more callers than its limit, or two for one customer;
//   - a patrol ends before the next one of its schedule begins;
//   - each edit joins a run, which publishes the last of its edits;
//   - each article is rung up once and in order, a repeated one gets its first reply, and the status of a
//     basket never goes back;
//   - no attempt of the long step begins before a position that was reported;
//   - no hub's disk has a value or an error of the shop, and on Friday nothing that goes on needs the old key.
//
// No outage of the week outlasts a session, so the kill of a hub excuses only one thing: a process that
// leaves before it has a hub again may lose an item for each take whose outcome it reports as unknown.
//
// # Shrunk bounds
//
// The week also runs in a test binary that is linked with the flag of package bounds, and
// ends there with a sale that exhausts the hubs' RetainBytes. A refusal is right in that run, and
// what was refused must have no effect. The rest of the judge is the same.
//
// # Deploys under load
//
// TestDeploys_UnderLoad has only orderly deploys, but quick ones, of busy nodes in the test's process.
// Each node takes from a queue and a space, contends in the Do of a mutex, an election, a semaphore and
// a Once, and runs durable parents that wait for children, submit follow-ups and raise events. Nothing
// may be lost, doubled, held twice or failed. Every 16 deploys have each way to stop a node once.
//
//	go test -v -timeout 1h ./internal/test/shopweek -run UnderLoad -deploys 1000
package shopweek
