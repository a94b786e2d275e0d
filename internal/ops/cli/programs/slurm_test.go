package programs

import (
	"strings"
	"testing"
)

func TestSlurmDefaults(t *testing.T) {
	const srun = "SLURM_JOB_ID=812 SLURM_STEP_ID=1 SLURM_NTASKS=4 SLURM_PROCID=0 SLURMD_NODENAME=n7 "
	for _, c := range []struct {
		name, variables string // later ones override earlier ones
		run             hubRun
		process         string
	}{
		{"first task", srun, hubRun{name: "app-812.1", members: "3"}, "n7-rank0"},
		{"other task", srun + "SLURM_PROCID=3", hubRun{name: "app-812.1", role: "member"}, "n7-rank3"},
		{"role auto", srun + "SLURM_PROCID=1 DISTGEAR_ROLE=Auto", hubRun{name: "app-812.1", role: "member"}, "n7-rank1"},
		{"role given", srun + "DISTGEAR_ROLE=member", hubRun{}, "n7-rank0"},
		{"name given", srun + "DISTGEAR_RUN=mine", hubRun{members: "3"}, "n7-rank0"},
		{"members given", srun + "DISTGEAR_MEMBERS=0", hubRun{name: "app-812.1"}, "n7-rank0"},
		{"no Slurm", "", hubRun{}, ""},
		{"batch script", srun + "SLURM_STEP_ID=", hubRun{}, ""},
		{"shell of salloc", srun + "SLURM_STEP_ID=4294967290", hubRun{}, ""},
		{"one task", srun + "SLURM_NTASKS=1", hubRun{}, ""},
		{"rank out of range", srun + "SLURM_PROCID=4", hubRun{}, ""},
		{"no number", srun + "SLURM_NTASKS=many", hubRun{}, ""},
	} {
		env := map[string]string{}
		for variable := range strings.FieldsSeq(c.variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}

		run, process := slurmDefaults(func(name string) string { return env[name] }, "app")
		if run != c.run || process != c.process {
			t.Errorf("%s: got %+v and %q, want %+v and %q", c.name, run, process, c.run, c.process)
		}
	}
}
