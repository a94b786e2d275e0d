// A template, a regular expression and a replacer are built once and used concurrently.
package main

import (
	"fmt"
	"regexp"
	"strings"
	"text/template"

	"corpus/internal/steps"
)

var (
	number   = regexp.MustCompile(`\pN+`)
	replacer = strings.NewReplacer("item", "article", "of", "/")
	page     = template.Must(template.New("").Funcs(template.FuncMap{"reword": replacer.Replace}).Parse(`{{printf "item %d of 4" . | reword}}`))
)

func main() {
	var results [4]string
	steps.Together(4, func(i int) {
		var b strings.Builder
		err := page.Execute(&b, i)
		results[i] = fmt.Sprintln(number.ReplaceAllString(b.String(), "<$0>"), err)
	})
	fmt.Print(strings.Join(results[:], ""))
}
