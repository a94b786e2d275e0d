package deps

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	fencedCode = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	inlineCode = regexp.MustCompile("`[^`\n]*`")
	pageLink   = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading    = regexp.MustCompile(`(?m)^#+ (.*)$`)

	// Messages, comments and manifests name a page by its path from the root, perhaps with an anchor.
	pageMention = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
)

// TestLinks: each link in a page leads to a file, and to a heading if it names one.
func TestLinks(t *testing.T) {
	anchors := anchorsByPage{}
	found := 0
	for _, page := range textFiles(t) {
		if path.Ext(page) != ".md" {
			continue
		}

		for _, link := range linksOf(t, page) {
			found++
			anchors.checkTarget(t, page, link.target, link.anchor)
		}
	}
	if found < 200 {
		t.Errorf("only %d links were found: does the pattern still fit the pages?", found)
	}
}

// TestIndex: a reader who starts at the index can reach every page of the manual.
func TestIndex(t *testing.T) {
	const index = "docs/README.md"
	pages := pagesBelow(t, "docs")

	reached := map[string]bool{index: true}
	for queue := []string{index}; len(queue) > 0; queue = queue[1:] {
		for _, link := range linksOf(t, queue[0]) {
			if !reached[link.target] && slices.Contains(pages, link.target) {
				reached[link.target] = true
				queue = append(queue, link.target)
			}
		}
	}

	for _, page := range pages {
		if !reached[page] {
			t.Errorf("no links lead from %s to %s", index, page)
		}
	}
}

// TestDecisions: the list of decisions has every record, under the record's own title.
func TestDecisions(t *testing.T) {
	const list = "docs/internals/decisions.md"
	text := readText(t, list)
	for _, record := range pagesBelow(t, "docs/adr") {
		title := heading.FindStringSubmatch(readText(t, record))
		if title == nil {
			t.Errorf("%s has no title", record)
			continue
		}
		if item := "- [" + title[1] + "](../adr/" + path.Base(record) + ")\n"; !strings.Contains(text, item) {
			t.Errorf("%s lacks the line: %s", list, item)
		}
	}
}

// TestMentionedPages: a page that a message, a comment or a manifest names exists.
func TestMentionedPages(t *testing.T) {
	anchors := anchorsByPage{}
	for _, file := range textFiles(t) {
		text := readText(t, file)
		if !strings.Contains(text, "docs/") || strings.HasPrefix(file, "internal/test/testkit/") { // the latter's tests make up trees
			continue
		}
		for _, mention := range pageMention.FindAllString(text, -1) {
			page, anchor, _ := strings.Cut(mention, "#")
			anchors.checkTarget(t, file, page, anchor)
		}
	}
}

// A localLink leads to a file of the repository, by its path from the root, and perhaps to a heading in it.
type localLink struct{ target, anchor string }

// linksOf returns the links of a page that stay within the repository.
func linksOf(t *testing.T, page string) (links []localLink) {
	t.Helper()
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(readText(t, page), ""), "")
	for _, link := range pageLink.FindAllStringSubmatch(prose, -1) {
		if strings.Contains(link[1], "://") {
			continue
		}

		file, anchor, _ := strings.Cut(link[1], "#")
		target := page
		if file != "" {
			target = path.Join(path.Dir(page), file)
		}
		links = append(links, localLink{target, anchor})
	}
	return links
}

// anchorsByPage has the anchors of the pages that have been read so far.
type anchorsByPage map[string][]string

func (a anchorsByPage) checkTarget(t *testing.T, source, target, anchor string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(root, target)); err != nil {
		t.Errorf("%s: there is no %s", source, target)
		return
	}
	if anchor == "" || path.Ext(target) != ".md" {
		return
	}

	if a[target] == nil {
		a[target] = anchorsOf(readText(t, target))
	}
	if !slices.Contains(a[target], anchor) {
		t.Errorf("%s: %s has no heading for #%s", source, target, anchor)
	}
}

// anchorsOf returns the anchors that GitHub gives the headings of a page.
func anchorsOf(page string) (anchors []string) {
	punctuation := regexp.MustCompile(`[^\pL\pN _-]`)
	repeats := map[string]int{}
	for _, title := range heading.FindAllStringSubmatch(fencedCode.ReplaceAllString(page, ""), -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(pageLink.ReplaceAllString(title[1], "")), "")
		anchor := strings.ReplaceAll(words, " ", "-")
		earlier := repeats[anchor]
		repeats[anchor]++
		if earlier > 0 {
			anchor += "-" + strconv.Itoa(earlier)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// textFiles returns the paths of the pages, the source and the manifests in the repository.
func textFiles(t *testing.T) (files []string) {
	t.Helper()
	kinds := strings.Fields(".md .go .ts .js .json .yaml .yml .service .txt .txtar")

	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".bin", "node_modules", "dist"}, entry.Name()):
			return fs.SkipDir
		case !entry.IsDir() && slices.Contains(kinds, path.Ext(name)):
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
