package deps

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pagesOfMessages returns the pages that quote the product's messages in double quotes, so that a user
// who searches for a message finds its remedy.
func pagesOfMessages(t *testing.T) []string {
	t.Helper()
	return slices.Concat(
		[]string{"docs/reference/findings.md", "docs/reference/stored-types.md"},
		pagesBelow(t, "docs/reference/programs"),
		pagesBelow(t, "docs/reference/copies"),
	)
}

var quotation = regexp.MustCompile(`"([^"\n]+)"`)

// TestQuotedMessages: what the reference quotes is in the source. An ellipsis stands for what the message fills in.
func TestQuotedMessages(t *testing.T) {
	source := productSource(t)

	found := 0
	for _, page := range pagesOfMessages(t) {
		prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(readText(t, page), ""), "")
		for _, quoted := range quotation.FindAllStringSubmatch(prose, -1) {
			found++
			for part := range strings.SplitSeq(quoted[1], "…") {
				if !strings.Contains(source, strings.TrimSpace(part)) {
					t.Errorf("%s quotes %q, but no message has %q", page, quoted[1], part)
				}
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d messages were found: does the pattern still fit the pages?", found)
	}
}

// productSource returns the Go code below internal, without tests and lines of comments.
func productSource(t *testing.T) string {
	t.Helper()
	var source strings.Builder
	for _, file := range textFiles(t) {
		isProduct := strings.HasPrefix(file, "internal/") && !strings.HasPrefix(file, "internal/test/programs/")
		if !isProduct || path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") {
			continue
		}

		for line := range strings.Lines(readText(t, file)) {
			if !strings.HasPrefix(strings.TrimSpace(line), "//") {
				source.WriteString(line)
			}
		}
	}
	return source.String()
}
