//go:build !go1.27

// Go 1.27 has removed this setting.
//
//go:debug asynctimerchan=1
package main
