// Long strings, and short parts of them, are used by processes that have not touched their bytes.
package main

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

func text() string { return hex.EncodeToString(arrays.New(arrays.Size / 2)) }

func try(use func(s string)) {
	for range 2 {
		s := text()
		steps.InTurn(func() { use(s) })
	}
}

func main() {
	const seam = 2 * arrays.Chunk

	try(func(s string) { fmt.Println(strings.Count(s, "abc"), s == text()) })
	try(func(s string) {
		os.Stdout.WriteString(s[seam-10 : seam+10])
		fmt.Println()
	})

	// It is the commit that first reads the short part.
	var parts []string
	try(func(s string) { parts = append(parts, s[seam-4:seam+4], s[seam:]) })
	for _, part := range parts {
		fmt.Println(len(part), part[:8])
	}

	// Each process that has the map hashes its keys.
	counts := map[string]int{text(): 1}
	steps.Watch(func() any { return [...]int{len(counts), counts[text()]} },
		func() { counts[text()]++ },
		func() { counts[text()[1:]]++ })
}
