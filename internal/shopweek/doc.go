// Package shopweek tests that durable events and tasks keep their promises through what is normal
// in production. It has only tests: one seeded scenario, a week of a shop, in real processes that
// use the public API.
//
//	go test ./internal/shopweek                                   # one hub, 12 deploys
//	go test -v -timeout 1h ./internal/shopweek -long              # three hubs, 102 deploys
//
// Webhooks raise orders, which have children, rollbacks, approvals and signals. The programs are
// deployed again and again and are away for a while, the bank is down, a backlog builds up, hubs are
// killed, and at the end every webhook comes again. The seed decides the orders and the deploys, but
// not how the processes interleave.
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
//   - a schedule has at most two runs for the time in which its handlers were away.
//
// # Shrunk bounds
//
// The week runs a second time in a test binary that is linked with the flag of package bounds, and
// ends there with a sale that exhausts the hubs' RetainBytes. A refusal is right in that run, and
// what was refused must have no effect. The rest of the judge is the same.
package shopweek
