// Tiles of an image are drawn concurrently; the registries of image and mime serve every goroutine.
package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"mime"

	"corpus/internal/steps"
)

func main() {
	mime.AddExtensionType(".tiles", "image/x-tiles")
	canvas := image.NewRGBA(image.Rect(0, 0, 60, 60))
	steps.Together(4, func(i int) {
		draw.Draw(canvas, image.Rect(15*i, 0, 15*i+15, 60), image.NewUniform(color.Gray{Y: uint8(60 * i)}), image.Point{}, draw.Src)
	})

	var file bytes.Buffer
	steps.InTurn(func() { png.Encode(&file, canvas) })
	steps.Together(2, func(int) {
		decoded, format, err := image.Decode(bytes.NewReader(file.Bytes()))
		fmt.Println(decoded.At(50, 59), format, err, mime.TypeByExtension(".tiles"), crc32.ChecksumIEEE(canvas.Pix))
	})
}
