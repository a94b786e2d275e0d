package copies

// This file finds the things to which the list renamed gives one stored name. That happens if a build uses an old
// name for something new, and other copies would then take either for the other.

type nameClaim struct{ kind, stored string }

// A claimRegister has the first owner of each stored name. It stays empty in a build that renames nothing.
type claimRegister struct {
	owners  map[nameClaim]string
	clashes []string
}

var claims claimRegister

// claim records the stored name of something in this build. kind is a plural, such as "types".
func (c *claimRegister) claim(kind, name, stored string) {
	if len(upgradeRules.Renamed) == 0 {
		return
	}
	if c.owners == nil {
		c.owners = map[nameClaim]string{}
	}

	claim := nameClaim{kind, stored}
	if owner := c.owners[claim]; owner == "" {
		c.owners[claim] = name
	} else if owner != name {
		c.clashes = append(c.clashes, "the "+kind+" "+owner+" and "+name+" are both stored as "+stored+
			"; give the new one another name, or list it in renamed: with an old name that was never used")
	}
}

// findClashes is called once, when functions and variables have made their claims.
func (c *claimRegister) findClashes() []string {
	for _, r := range thisCopy.roots {
		c.claim("roots", r.source, r.storedName())
	}
	for _, t := range typeIndex.all {
		if len(upgradeRules.Renamed) > 0 && t.HasName() {
			c.claim("types", nameInBuild(t), plainName(t))
		}
	}

	c.owners = nil
	return c.clashes
}
