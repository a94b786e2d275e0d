// Package sql has the tests of work in transactions. Those of package outbox need SQL drivers, which the library
// must not depend on. So they are a module of their own, in the folder drivers, and a test here runs them.
package sql
