// Package invalid tests through the public API that a bad value for a field or an option of durable events gets
// ErrInvalid, with the name of that field.
package invalid
