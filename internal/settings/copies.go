package settings

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Copies says what the copies of a server share. It belongs to the program's source, so only the file sets it.
type Copies struct {
	Roots, Own, Shared []string
	Join               string
	Unlocked           string // "allow" or empty

	// These say how the build differs from the stored state. An entry of the last is old=new.
	Dropped, Added, Renamed []string
}

var keysOfCopies = []string{"roots", "own", "shared", "join", "unlocked", "dropped", "added", "renamed"}

// read sets one of keysOfCopies.
func (c *Copies) read(key string, value *yaml.Node) error {
	text, err := readValue(value, key != "join" && key != "unlocked")
	switch text = strings.TrimSpace(text); key {
	case "roots":
		c.Roots = SplitList(text)
	case "own":
		c.Own = SplitList(text)
	case "shared":
		c.Shared = SplitList(text)
	case "dropped":
		c.Dropped = SplitList(text)
	case "added":
		c.Added = SplitList(text)
	case "renamed":
		c.Renamed = SplitList(text)
	case "join":
		c.Join = text
	default:
		if c.Unlocked = strings.ToLower(text); c.Unlocked != "allow" && text != "" {
			return fmt.Errorf("want allow, not %.40q", text)
		}
	}
	return err
}
