package woven

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// briefWaits has the functions of the upper half whose waits cannot keep a copy from pausing.
var briefWaits = strings.Fields(
	// These only pass a wait on.
	`member.park member.Park ` +

		// The hub or the link of some copy ends these, also while all goroutines of the program stand still.
		`member.awaitHub member.(*token).await member.(*token).awaitLookups member.(*statisticsBook).await member.YieldToCommit
		copies.(*heirState).read copies.(*lazyMap).fetch copies.(*lazyMap).scan copies.(*lazyMap).scanForZonedKeys ` +

		// A copy is not asked for a pause before it has joined.
		`member.upperHalf.Join copies.(*joinState).join ` +

		// Only home and its members have these.
		`member.(*task).startAgainIn member.restIfTold paging.(*pagingGate).await paging.(*lendingState).askHome
		paging.(*storeRead).wait member.FinishProfile member.AskHome member.askMember member.BeforeClosingStream
		member.(*token).awaitBursts member.borrowFile member.(*writeBook).confirm member.(*LentFile).endLoans member.(*creationBook).askHome
		member.(*selection).awaitServed member.awaitChangeAtHome member.(*task).dismissRelatives`)

// A pause waits for each goroutine that waits in the upper half, unless stillness_look.go names the function.
func TestWaits_AreKnownToPauses(t *testing.T) {
	files := Files()
	var lasting []string
	for _, match := range regexp.MustCompile(`= "internal/distgear/(.+)"`).FindAllSubmatch(files["internal/distgear/member/stillness_look.go"], -1) {
		lasting = append(lasting, string(match[1]))
	}

	var waits []string
	for name, text := range files {
		if dir := path.Dir(name); strings.HasPrefix(dir, "internal/distgear/") && path.Ext(name) == ".go" {
			waits = append(waits, listWaits(t, name, text)...)
		}
	}

	for _, wait := range waits {
		if !slices.Contains(briefWaits, wait) && !slices.ContainsFunc(lasting, func(prefix string) bool { return strings.HasPrefix(wait, prefix) }) {
			t.Errorf("%s waits. If that can last while the program stands still, name it in member/stillness_look.go, and else in briefWaits", wait)
		}
	}
	for _, name := range slices.Concat(lasting, briefWaits) {
		if !slices.Contains(waits, name) {
			t.Errorf("%s is listed, and is no function that waits", name)
		}
	}
}

// listWaits returns the functions of a file that park their goroutines, named as in a stack.
func listWaits(t *testing.T, name string, text []byte) (waits []string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	for _, declaration := range file.Decls {
		f, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction {
			continue
		}

		function := f.Name.Name
		if f.Recv != nil {
			receiver := types.ExprString(f.Recv.List[0].Type)
			if receiver[0] == '*' {
				receiver = "(" + receiver + ")"
			}
			function = receiver + "." + function
		}

		for node := range ast.Preorder(f) {
			if call, isCall := node.(*ast.CallExpr); isCall && slices.Contains([]string{"park", "member.Park", "runtime.DGPark"}, types.ExprString(call.Fun)) {
				waits = append(waits, file.Name.Name+"."+function)
			}
		}
	}
	return waits
}
