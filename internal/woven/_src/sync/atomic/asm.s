// The functions that Go has in this file are in distgear.go.
