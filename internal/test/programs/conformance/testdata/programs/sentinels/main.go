// Errors and other variables of the standard library keep their identity between goroutines.
package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"corpus/internal/steps"
)

var errOwn = errors.New("own")

func known() []any {
	return []any{errOwn, io.EOF, os.ErrNotExist, os.ErrDeadlineExceeded, context.Canceled, context.DeadlineExceeded,
		errors.ErrUnsupported, filepath.SkipDir, io.Discard, os.Stdout, time.UTC, time.Local, base64.StdEncoding}
}

func main() {
	var theirs []any

	var err error
	steps.InTurn(func() {
		theirs = known()
		_, missing := os.Open("missing")
		_, syntax := strconv.Atoi("x")
		err = errors.Join(missing, fmt.Errorf("%w and %w", syntax, errOwn))
	})

	for i, mine := range known() {
		fmt.Println(i, mine == theirs[i])
	}

	var path *fs.PathError
	fmt.Println(errors.Is(err, fs.ErrNotExist), errors.Is(err, strconv.ErrSyntax), errors.Is(err, errOwn), errors.As(err, &path))
	fmt.Println(path)
}
