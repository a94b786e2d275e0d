package main

import (
	"fmt"
	"os"

	"corpus/internal/steps"
)

type office struct{ desk *desk }

type desk struct{ drawer *os.Root }

func openDrawer() *os.Root {
	drawer, _ := os.OpenRoot(".")
	return drawer
}

// anchor gives goroutines an os.Root, in the way that the second argument names.
func anchor() {
	shared := &office{new(desk)}
	steps.Away(func() { _ = shared.desk.drawer })
	setDrawer := func() { shared.desk.drawer = openDrawer() }

	switch os.Args[2] {
	case "new in a later goroutine":
		visit(shared, false)
		visit(&office{&desk{openDrawer()}}, false)
	case "behind shared memory":
		setDrawer()
		visit(shared, false)
	case "behind shared memory, and sent":
		setDrawer()
		steps.Away(func() {})
		visit(shared, false)
	case "behind shared memory, for a later goroutine":
		visit(shared, false)
		setDrawer()
		visit(shared, false)
	case "behind shared memory, after an effect":
		visit(shared, false)
		setDrawer()
		visit(shared, true)
	}
}

// visit prints how many of two goroutines have run at home.
func visit(o *office, hasEffect bool) {
	atHome := 0
	for range 2 {
		done := make(chan bool)
		go func() {
			if hasEffect {
				os.Mkdir("effect", 0o700)
			}
			if drawer := o.desk.drawer; drawer != nil && drawer.Name() != "." {
				panic("another drawer")
			}
			done <- os.Getpid() == home
		}()
		if <-done {
			atHome++
		}
	}
	fmt.Println(atHome)
}
