package programs

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/config/settings"
)

// firstSpecialStep is where the step numbers begin that Slurm reserves, such as those of a batch
// script and of the shell of salloc.
const firstSpecialStep = 0xfffffff0

// slurmDefaults returns the settings that a built program takes from srun, and the name of its
// process. It leaves empty what a variable of DistGear sets, and everything if srun has not started
// this process as one of several tasks.
func slurmDefaults(getenv func(string) string, program string) (run settings.Run, processName string) {
	variable := func(name string) string { return strings.TrimSpace(getenv(name)) }
	number := func(name string) (uint64, bool) {
		n, err := strconv.ParseUint(variable(name), 10, 32)
		return n, err == nil
	}

	// A batch script has a rank and the job's number of tasks too, but no step.
	job, hasJob := number("SLURM_JOB_ID")
	step, hasStep := number("SLURM_STEP_ID")
	rank, hasRank := number("SLURM_PROCID")
	tasks, _ := number("SLURM_NTASKS")
	if !hasJob || !hasStep || !hasRank || step >= firstSpecialStep || tasks < 2 || rank >= tasks {
		return settings.Run{}, ""
	}
	processName = fmt.Sprintf("%s-rank%d", cmp.Or(variable("SLURMD_NODENAME"), "slurm"), rank)

	// Tasks that were given a role belong to a run with processes elsewhere, which know it by its usual name.
	if role := variable("DISTGEAR_ROLE"); role != "" && !strings.EqualFold(role, "auto") {
		return settings.Run{}, processName
	}

	if variable("DISTGEAR_RUN") == "" {
		run.Name = fmt.Sprintf("%s-%d.%d", program, job, step)
	}
	if rank > 0 {
		run.Role = "member"
		return run, processName
	}

	// The first task keeps the role auto. No other task can begin the run, so it becomes home,
	// unless DISTGEAR_RUN names a run that has begun elsewhere.
	if variable("DISTGEAR_MEMBERS") == "" {
		run.Members = strconv.FormatUint(tasks-1, 10)
	}
	return run, processName
}
