// Package situations holds what the users of Temporal, River and DBOS do most, written as a user of DistGear
// would write it. Each test is a small program that meets the failure which its situation is about. Its comment says
// whose samples have a situation of that kind. docs/library/coming-from.md is the page that goes with the tests.
//
// The situation that needs an SQL driver is in internal/test/library/sql/drivers.
package situations
