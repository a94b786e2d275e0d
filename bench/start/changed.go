//go:build changed

package main

import (
	"fmt"
	"os"
	"strings"
)

// This line makes a new build. It links further code of the standard library, and so moves all that follows.
func init() { fmt.Fprintln(os.Stderr, strings.NewReplacer("old", "new").Replace("old build")) }
