package programs

// This file keeps a built file that is deployed as a copy from running as something else. The stub of the file
// has the checks that come before this command runs.

import (
	"os"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// variableOfState returns the variable that names the state of copies, or "". It marks a server as deployed.
func variableOfState() string {
	for _, variable := range []string{"DISTGEAR_STATE", "DISTGEAR_RUN"} {
		if strings.TrimSpace(os.Getenv(variable)) != "" {
			return variable
		}
	}
	return ""
}

// checkBuildWithoutRoots refuses a built file that is deployed as a copy, and cannot be one.
func (a *app) checkBuildWithoutRoots(name string, s *settings.Settings) error {
	const advice = "build it in the directory whose " + distgear.ConfigFile + " names the roots"
	if variableOfState() == "DISTGEAR_STATE" { // the other variable names a program run too
		return command.Errorf(command.NeverRan, "DISTGEAR_STATE is set, but %s was built without roots, so it would share and store nothing: %s, or unset DISTGEAR_STATE", name, advice)
	}

	if file, _ := settings.OfFile(distgear.ConfigFile); s.Copies.AreMeant() || file.State != "" {
		a.warnf("%s is for copies, but %s was built without roots, so it shares no state: %s", distgear.ConfigFile, name, advice)
	}
	return nil
}

func (a *app) warnOfTwoStates() {
	state, run := strings.TrimSpace(os.Getenv("DISTGEAR_STATE")), strings.TrimSpace(os.Getenv("DISTGEAR_RUN"))
	if state != "" && run != "" && state != run {
		a.warnf("DISTGEAR_STATE and DISTGEAR_RUN name different states, and the first takes precedence: unset one of the two")
	}
}
