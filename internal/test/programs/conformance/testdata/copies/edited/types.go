package main

// TestEdits replaces this file by one with random types.

type data struct{ F0 int }
