// Command inputs writes an input of the programs, the same in every run.
//
//	inputs NAME PATH
package main

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: inputs NAME PATH")
	}

	switch name, path := os.Args[1], os.Args[2]; name {
	case "text":
		writeFile(path, text(16<<20, " "))
	case "shorttext":
		writeFile(path, text(8<<20, " "))
	case "longtext":
		writeFile(path, text(128<<20, " "))
	case "photos":
		writePhotos(path)
	case "paths":
		writeFile(path, text(32<<20, "/"))
	case "javascript":
		writeJavaScript(path)
	case "gosource":
		writeGo(path, 200)
	case "shortgosource":
		writeGo(path, 80)
	default:
		log.Fatalf("there is no input %q", name)
	}
}

func writeFile(path string, content []byte) {
	workload.Check(os.MkdirAll(filepath.Dir(path), 0o755))
	workload.Check(os.WriteFile(path, content, 0o644))
}

// newWords returns a function that draws words as often as a natural language uses them.
func newWords() func() string {
	const letters = "eeeeetttaaaooiinnsshhrrdlcumwfgypbvk"
	random := workload.Random()
	words := make([]string, 20000)
	for i := range words {
		word := make([]byte, 2+random.IntN(8))
		for j := range word {
			word[j] = letters[random.IntN(len(letters))]
		}
		words[i] = string(word)
	}

	rank := rand.NewZipf(random, 1.1, 2, uint64(len(words)-1))
	return func() string { return words[rank.Uint64()] }
}

// text returns lines of ten words, of at least size bytes in all.
func text(size int, separator string) []byte {
	word := newWords()
	var b bytes.Buffer
	for b.Len() < size {
		for range 9 {
			b.WriteString(word() + separator)
		}
		b.WriteString(word() + "\n")
	}
	return b.Bytes()
}

// writePhotos writes 64 JPEG files of 2 400 × 1 600 pixels, each another part of one picture.
func writePhotos(dir string) {
	const photos, width, height = 64, 2400, 1600
	whole := workload.Picture(width+photos, height)

	// The picture is opaque, so its pixels are also those of an RGBA, which the encoder reads faster.
	picture := &image.RGBA{Pix: whole.Pix, Stride: whole.Stride, Rect: whole.Rect}
	for i := range photos {
		var b bytes.Buffer
		workload.Check(jpeg.Encode(&b, picture.SubImage(image.Rect(i, 0, i+width, height)), &jpeg.Options{Quality: 90}))
		writeFile(filepath.Join(dir, fmt.Sprintf("p%02d.jpg", i)), b.Bytes())
	}
}

// writeJavaScript writes 2 000 modules that import each other as a binary tree, from m1.js.
func writeJavaScript(dir string) {
	const modules, functions = 2000, 7
	word := newWords()

	for m := 1; m <= modules; m++ {
		var b bytes.Buffer
		for child := 2 * m; child <= min(2*m+1, modules); child++ {
			fmt.Fprintf(&b, "export * from './m%d.js';\n", child)
		}
		for f := range functions {
			fmt.Fprintf(&b, `export function f%d_%d(items, options = {}) {
  const found = [];
  for (const [index, item] of items.entries()) {
    if (item?.%s > index * %d && options.%s !== %q) found.push({...item, index});
  }
  return found.map(item => item.%s ?? %q);
}
`, m, f, word(), f, word(), word(), word(), word())
		}
		writeFile(filepath.Join(dir, fmt.Sprintf("m%d.js", m)), b.Bytes())
	}
}

// writeGo writes a module of files that are not formatted.
func writeGo(dir string, files int) {
	const functions = 60
	word := newWords()

	writeFile(filepath.Join(dir, "go.mod"), []byte("module input\n\ngo 1.25\n"))
	for file := range files {
		b := bytes.NewBufferString("package input\n")
		for f := range functions {
			fmt.Fprintf(b, `// %s %s %s
func f%d_%d(items []item,limit int) (found map[string]int) {
for i,item:=range items {
switch { case item.x%s>i*%d: found[%q]+=i
case i>limit: return nil }
}
return found }
`, word(), word(), word(), file, f, word(), f, word())
		}
		writeFile(filepath.Join(dir, fmt.Sprintf("f%d.go", file)), b.Bytes())
	}
}
