//go:build dynamic

package main

import _ "os/user" // makes the program need the C library
