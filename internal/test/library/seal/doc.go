// Package seal has only tests: those of encrypted values, through the public API.
package seal
