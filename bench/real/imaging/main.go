// Command imaging resizes, blurs and rotates a picture of 12 megapixels with disintegration/imaging.
package main

import (
	"image/color"

	"github.com/disintegration/imaging"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	picture := workload.Picture(4000, 3000)

	picture = imaging.Resize(picture, 3000, 0, imaging.Lanczos)
	picture = imaging.Blur(picture, 3)
	picture = imaging.Rotate(picture, 30, color.Black)
	workload.PrintDigest(picture.Pix)
}
