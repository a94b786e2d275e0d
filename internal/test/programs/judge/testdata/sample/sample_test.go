package sample

import (
	"fmt"
	"os"
	"testing"
)

// It passes only in three processes, and the judge gives plain Go only the tests that fail.
func TestThreeProcesses(t *testing.T) {
	s := NewStamp()
	if user, home := s.Self().User(), os.Getpid(); s.Maker == home || user == home || user == s.Maker {
		t.Errorf("home is %d, the maker %d, the user %d", home, s.Maker, user)
	}
}

func TestPanic(t *testing.T) {
	defer func() {
		if value := recover(); value != "thrown" {
			t.Errorf("recovered %v", value)
		}
	}()
	NewStamp().Panic("thrown")
}

func TestGoexit(t *testing.T) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		NewStamp().Exit()
		t.Error("the goroutine went on")
	}()
	<-done
}

func ExampleStamp_Sum() {
	s, sum := NewStamp(), 0
	for i := range 1000 {
		s.Sum(&sum, i, 1)
	}
	fmt.Println(sum)
	// Output: 500500
}

func TestOneProcess(t *testing.T) {
	if s := NewStamp(); s.User() != s.Maker {
		t.Error("used elsewhere")
	}
}

func TestExcepted(t *testing.T) { TestOneProcess(t) }

func TestBroken(t *testing.T) { t.Error("always") }

func TestParts(t *testing.T) {
	t.Run("one", TestOneProcess)
	t.Run("three", TestThreeProcesses)
}
