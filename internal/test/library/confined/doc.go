// Package confined tests the features of durable events at nodes that have only the right join.
package confined
