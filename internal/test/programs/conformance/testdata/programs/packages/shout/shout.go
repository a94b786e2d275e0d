// Package shout registers a filter when it is imported.
package shout

import (
	"strings"

	"corpus/packages/registry"
)

func init() { registry.Add("shout", strings.ToUpper) }
