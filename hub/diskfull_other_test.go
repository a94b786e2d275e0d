//go:build !linux && !darwin

package hub_test

import (
	"context"
	"errors"
)

func pagingRole(ctx context.Context, args []string) error { return smallRole(ctx, args) }

func smallRole(context.Context, []string) error {
	return errors.New("a file's size is not limited here")
}
