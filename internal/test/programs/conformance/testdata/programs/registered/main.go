// What one goroutine registers with the standard library, another finds there.
package main

import (
	"database/sql"
	"database/sql/driver"
	"expvar"
	"fmt"
	"image"
	"io"
	"mime"
	"os"
	"strings"

	"corpus/internal/steps"
)

type store struct{ driver.Driver }

func register() {
	sql.Register("store", store{})
	expvar.NewInt("visits").Add(7)
	mime.AddExtensionType(".dots", "image/dots")
	image.RegisterFormat("dots", "...", nil, func(io.Reader) (image.Config, error) { return image.Config{}, nil })
}

func look() {
	_, format, err := image.DecodeConfig(strings.NewReader("...."))
	fmt.Println(sql.Drivers(), expvar.Get("visits"), mime.TypeByExtension(".dots"), format, err)
}

func main() {
	// The first use of mime loads the machine's table, with some ten thousand operations on locks and no output.
	// A goroutine that is rebuilt after each of them takes so long that the run can count as hung. An
	// argument leaves the first use to that goroutine.
	if len(os.Args) == 1 {
		mime.TypeByExtension(".png")
	}

	steps.InTurn(register, look)
	look()
}
