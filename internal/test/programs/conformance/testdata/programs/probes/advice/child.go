package main

import (
	"os"
	"os/exec"
)

func child() {
	go func() {
		started <- true
		echo := exec.Command("echo", "text")
		echo.Stdout = os.Stdout
		check(echo.Run())
		results <- ""
	}()
}
