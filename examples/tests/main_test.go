package tests_test

import (
	"fmt"
	"os"
	"testing"
)

// TestMain removes the directory that the README's example creates.
func TestMain(m *testing.M) {
	m.Run()
	if err := os.RemoveAll("data"); err != nil {
		fmt.Println(err)
	}
}
