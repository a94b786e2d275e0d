//go:build race

package testkit

// RaceDetector is true if the test is built with -race.
const RaceDetector = true
