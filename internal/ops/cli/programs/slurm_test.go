package programs

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/config/settings"
)

func TestSlurmDefaults(t *testing.T) {
	const srun = "SLURM_JOB_ID=812 SLURM_STEP_ID=1 SLURM_NTASKS=4 SLURM_PROCID=0 SLURMD_NODENAME=n7 "
	for _, c := range []struct {
		name, variables string // later ones override earlier ones
		run             settings.Run
		process         string
	}{
		{"first task", srun, settings.Run{Name: "app-812.1", Members: "3"}, "n7-rank0"},
		{"other task", srun + "SLURM_PROCID=3", settings.Run{Name: "app-812.1", Role: "member"}, "n7-rank3"},
		{"role auto", srun + "SLURM_PROCID=1 DISTGEAR_ROLE=Auto", settings.Run{Name: "app-812.1", Role: "member"}, "n7-rank1"},
		{"role given", srun + "DISTGEAR_ROLE=member", settings.Run{}, "n7-rank0"},
		{"name given", srun + "DISTGEAR_RUN=mine", settings.Run{Members: "3"}, "n7-rank0"},
		{"members given", srun + "DISTGEAR_MEMBERS=0", settings.Run{Name: "app-812.1"}, "n7-rank0"},
		{"no Slurm", "", settings.Run{}, ""},
		{"batch script", srun + "SLURM_STEP_ID=", settings.Run{}, ""},
		{"shell of salloc", srun + "SLURM_STEP_ID=4294967290", settings.Run{}, ""},
		{"one task", srun + "SLURM_NTASKS=1", settings.Run{}, ""},
		{"rank out of range", srun + "SLURM_PROCID=4", settings.Run{}, ""},
		{"no number", srun + "SLURM_NTASKS=many", settings.Run{}, ""},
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
