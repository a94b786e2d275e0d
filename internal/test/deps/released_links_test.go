package deps

import (
	"slices"
	"strings"
	"testing"
)

// pointerPages exist only because a release names them. Each leads to the pages that have its subject, and the index
// omits them.
var pointerPages = []string{
	// The gateway's OpenAPI document names these.
	"docs/copies-state.md",
	"docs/http.md",
	"docs/reference/mending.md",
	"docs/transactions.md",

	// The files in deploy name these.
	"docs/configuration.md",
	"docs/deploy.md",
	"docs/monitoring.md",
	"docs/security.md",
}

// releasedLinks are the other pages and headings that a release names.
var releasedLinks = []string{
	// The command and the analyzer print these.
	"docs/reference/differences.md",
	"docs/reference/findings.md",
	"docs/reference/findings.md#durable-handlers",

	// The gateway's OpenAPI document names these.
	"docs/reference/http.md",
	"docs/reference/scripting.md",
	"docs/reference/state-files.md",
	"docs/reference/stored-types.md",

	// The files in deploy name these, or lead to them.
	"docs/operating/deploying.md#a-standing-worker",
	"docs/operating/deploying.md#an-unchanged-program",
	"docs/operating/deploying.md#copies-of-a-server",
	"docs/operating/deploying.md#kubernetes",
	"docs/operating/deploying.md#slurm",
	"docs/operating/deploying.md#systemd",
	"docs/operating/monitoring.md#metrics",
	"docs/operating/security.md",
	"docs/reference/configuration.md",
	"docs/reference/rights.md",
	"docs/servers/deploying.md",
}

// TestReleasedLinks: a page that a released binary or manifest names still exists, because its users cannot update
// the link.
func TestReleasedLinks(t *testing.T) {
	anchors := anchorsByPage{}
	for _, link := range slices.Concat(pointerPages, releasedLinks) {
		page, anchor, _ := strings.Cut(link, "#")
		anchors.checkTarget(t, "a release", page, anchor)
	}

	for _, page := range pointerPages {
		if len(linksOf(t, page)) == 0 {
			t.Errorf("%s leads to no other page", page)
		}
	}
}
