#!/bin/bash
# Runs a file of `distgear build` as one program on all tasks of a job, with a hub of the job's own:
#
#   sbatch --ntasks=8 job.sh ./app ARGUMENTS
#
# All nodes must see the file and the working directory. See docs/operating/deploying.md#slurm.
#
#SBATCH --job-name=distgear
#SBATCH --ntasks=4
#SBATCH --cpus-per-task=1
#SBATCH --time=01:00:00
#
# Two minutes before the time is up, the tasks get SIGTERM, so that the program can save its work.
# Without the prefix B: this script does not get it, and the hub outlives them.
#SBATCH --signal=TERM@120
#
# The program can survive the loss of a member's node.
#SBATCH --no-kill
set -euo pipefail
: "${1:?give the program and its arguments}"

# Like srun, find a program in the working directory too.
if ! type -P -- "$1" >/dev/null && [ -x "./$1" ]; then set -- "./$1" "${@:2}"; fi

# srun returns the greatest exit code of all tasks, and only that of home, the first task, is the program's.
# Some sites signal only the tasks themselves, so the shell of a member passes on the request to leave.
run_task() {
	if [ "$SLURM_PROCID" = 0 ]; then exec "$@"; fi

	trap 'kill $! 2>/dev/null' HUP INT TERM
	trap : QUIT USR1 USR2
	(trap - INT QUIT && exec "$@") &
	while kill -0 $! 2>/dev/null; do wait $!; done
	exit 0
}

folder=$(mktemp -d "$PWD/.distgear-job.XXXXXX") hub=''
clean_up() {
	if [ -n "$hub" ] && kill "$hub" 2>/dev/null; then wait "$hub" || true; fi
	rm -r "$folder"
}
trap clean_up EXIT

# Other users reach this node too, so the job has its own access token and certificates.
host=$(hostname)
DISTGEAR_TOKEN=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
export DISTGEAR_TOKEN
distgear certs "$folder" --hub "$host" >"$folder/log" 2>&1 || { cat "$folder/log" >&2; exit 1; }

# The hub takes any free port, and its first line names it.
mkfifo "$folder/output"
distgear hub --listen :0 --http 127.0.0.1:0 --tls "$folder/hub" >"$folder/output" 2>"$folder/log" &
hub=$!
exec 3<"$folder/output"
read -r _ url <&3 || { cat "$folder/log" >&2; exit 1; }

options=(
	--cpus-per-task="${SLURM_CPUS_PER_TASK:-1}" # some releases of Slurm do not pass it on
	--export=ALL                                # after sbatch --export, the tasks would get no hub, and each would run alone
	--input=0                                   # only home reads
	--no-kill --kill-on-bad-exit=0 --wait=0     # the end of a member ends no other task
)
DISTGEAR_HUB=$host:${url##*:} DISTGEAR_TLS=$folder/node \
	srun "${options[@]}" "$BASH" -c "$(declare -f run_task)"'; run_task "$@"' distgear-task "$@"
