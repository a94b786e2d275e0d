package determinism

import (
	"go/ast"
	"go/token"
	"slices"
	"strings"
)

const (
	acceptComment = "//distgear:accept"
	acceptCodes   = codeClock + " " + codeRandom + " " + codeRace + " " + codeOrder + " " + codeEffect + " " + codeSuspended
)

// An acceptance silences the findings with one code in a range of the source.
//
// The setting accept of distgear.yaml would not do: go vet caches its results by the Go files alone.
type acceptance struct {
	code     string
	from, to token.Pos
}

// readAcceptances fills c.accepted, and returns a slip for each faulty comment.
func (c *checker) readAcceptances() (faults []slip) {
	for _, file := range c.pass.Files {
		for _, group := range file.Comments {
			for _, comment := range group.List {
				words := strings.Fields(comment.Text)
				if words[0] != acceptComment {
					continue
				}
				if len(words) < 3 || !matches(words[1], acceptCodes) {
					faults = append(faults, slip{
						Code: codeAccept, What: "the comment lacks a code or a reason, and accepts nothing", pos: comment.Pos(),
						Do: "write " + acceptComment + " CODE REASON, where CODE is one of: " + acceptCodes,
					})
					continue
				}

				from, to := c.scopeOf(file, group, comment)
				c.accepted = append(c.accepted, acceptance{words[1], from, to})
			}
		}
	}
	return faults
}

// scopeOf returns what a comment covers: the function that it documents, the line that it ends, or else the next line of code.
func (c *checker) scopeOf(file *ast.File, group *ast.CommentGroup, comment *ast.Comment) (from, to token.Pos) {
	lines := c.pass.Fset.File(comment.Pos())
	lineOf := func(pos token.Pos) int { return lines.PositionFor(pos, false).Line }

	line := lineOf(group.End()) + 1
	for n := range ast.Preorder(file) {
		if decl, ok := n.(*ast.FuncDecl); ok && decl.Doc == group {
			return decl.Pos(), decl.End()
		}
		if n.Pos().IsValid() && n.Pos() < comment.Pos() && lineOf(n.Pos()) == lineOf(comment.Pos()) {
			line = lineOf(comment.Pos())
		}
	}

	if line >= lines.LineCount() {
		return lines.LineStart(lines.LineCount()), file.FileEnd
	}
	return lines.LineStart(line), lines.LineStart(line + 1)
}

func (c *checker) isAccepted(pos token.Pos, code string) bool {
	return slices.ContainsFunc(c.accepted, func(a acceptance) bool { return a.code == code && a.from <= pos && pos < a.to })
}
