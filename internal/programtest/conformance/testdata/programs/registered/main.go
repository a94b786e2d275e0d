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
	steps.InTurn(register, look)
	look()
}
