package build

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/config/settings"
)

// TestCommand is the hidden command that `go test` calls with each test binary and its arguments.
const TestCommand = "program-test"

// envTestPlan carries a TestPlan through `go test`.
const envTestPlan = "DISTGEAR_WOVEN_TEST"

// A TestPlan says how each test binary runs.
type TestPlan struct {
	Processes           int
	Modes, Home, Spread []string
	Paged, CAnywhere    []string
	Memory              int64 // bytes

	Survive settings.Survive
	Repeat  []string
	Grace   time.Duration
	Losses  int

	// Restore is set by Test. It has the user's values of the variables that select our toolchain,
	// empty if they were unset: tests that call the go command must get the ordinary one.
	Restore map[string]string
}

// Test runs `go test` with args, which include all flags. With -exec, Go caches no results.
func (b *Builder) Test(ctx context.Context, kind Kind, plan TestPlan, args []string) error {
	if err := b.prepare(ctx, kind); err != nil {
		return err
	}
	launcher := fmt.Sprintf("-exec=/proc/%d/exe %s", os.Getpid(), TestCommand) // this path needs no quotes
	cmd := b.command(ctx, kind, append([]string{"test", launcher}, args...)...)

	plan.Restore = map[string]string{"PATH": os.Getenv("PATH"), envTestPlan: ""}
	for _, variable := range cmd.Env {
		if name, value, _ := strings.Cut(variable, "="); value != os.Getenv(name) && name != "PWD" {
			plan.Restore[name] = os.Getenv(name)
		}
	}
	encoded, _ := json.Marshal(plan) // strings and numbers cannot fail

	cmd.Env = append(cmd.Env, envTestPlan+"="+string(encoded))
	cmd.Stdout, cmd.Stderr = b.config.Stdout, b.config.Stderr
	return runGo(cmd)
}

// EnterTest is the first step of TestCommand. It returns the plan and the tests' environment, and
// makes this process end with the go command.
func EnterTest() (plan TestPlan, env []string, err error) {
	if json.Unmarshal([]byte(os.Getenv(envTestPlan)), &plan) != nil {
		return plan, nil, fmt.Errorf("%s is called by `distgear test` only", TestCommand)
	}
	endSelfWithParent()

	env = os.Environ()
	for name, value := range plan.Restore {
		env = slices.DeleteFunc(env, func(variable string) bool { return strings.HasPrefix(variable, name+"=") })
		if value != "" {
			env = append(env, name+"="+value)
		}
	}
	return plan, env, nil
}
