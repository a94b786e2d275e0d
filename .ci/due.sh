# shellcheck shell=bash disable=SC2154
# Which slower steps a landing must run. A step is due when one of its files has changed since it last passed.

# A step's files are those of these packages, and of all that they and their tests import. The packages that the
# library imports are left out: nearly every step reaches them, and the steps test and race check them in each landing.
declare -A subjects=(
	[programs]='./internal/test/programs/conformance'
	[commands]='./internal/ops/cli'
	[machines]='./internal/program/sshhosts ./internal/program/jobs'
	[postgres]='./outbox'
	[console]='./gateway'
	[monitoring]='./internal/ops/scrape ./metrics/...'
	[darwin]='./cmd/distgear'
)

# These paths count too: what no import leads to, and the parts of the library that are the step's subject.
declare -A watched=(
	[programs]='internal/machine/program internal/hub internal/ledger/status examples/unchanged'
	[commands]='docs/start examples/unchanged'
	[machines]='internal/hub/ship internal/ops/cli/programs/job* internal/ops/cli/programs/machines.go internal/woven/_src/net/http/distgear_client.go'
	[postgres]='internal/node/txwork internal/test/library/sql internal/ledger/fsm/transaction* internal/ledger/work/executor_checks.go internal/woven/_src/database'
	[s3]='internal/ops/s3store internal/hub/continuous internal/hub/backupfeed internal/test/testkit/tests3 internal/test/recovery/follow* internal/ops/cli/backup* hub/backup* hub/restore*'
	[monitoring]='internal/ledger/status deploy/prometheus deploy/grafana'
	[darwin]='*_other.go *_unix.go *_darwin.go'
	[ship]='deploy cmd internal/ops/release internal/test/compat internal/hub/hubdir'
	[chaos]='internal/node/runs internal/node/tasks internal/ledger'
	[bulk]='internal/base/disk internal/machine/table internal/ledger/statefile examples/wordcount internal/test/compat internal/test/library/long/large* internal/test/library/seal/keys*'
	[fuzz]='*fuzz*'
	[bench]='bench/*.go bench/go.*'
	[arm64]='*arm64* internal/woven/asm internal/woven/_src/cmd'
	[cross]='internal/program/build internal/program/bundle internal/program/toolchain/prepare.go internal/program/toolchain/toolchain.go'
	[vuln]='*go.sum'
)

imported_by() { # imported_by [-test] PACKAGE…: prints the sorted directories of these packages, and of ours that they import
	go list -deps -f '{{if and .Module .Module.Main}}.{{slice .Dir (len .Module.Dir)}}{{end}}' "$@" | sort -u
}

files_of() { # files_of STEP: prints patterns for Git
	local packages reached library
	if [ -v "watched[$1]" ]; then tr ' ' '\n' <<<"${watched[$1]}"; fi
	git grep -lF "testkit.InStep(t, \"$1\"" -- '*_test.go' || true # most steps have no such tests

	if [ -v "subjects[$1]" ]; then
		read -ra packages <<<"${subjects[$1]}"
		reached=$(imported_by -test "${packages[@]}") || return
		library=$(imported_by .) || return
		comm -23 <(echo "$reached") <(echo "$library")
	fi
}

last_passed() { # last_passed STEP: prints the tree with which it last passed; fails if there is none, or if the dependencies or the check have changed since
	local base
	read -r base _ 2>/dev/null <"$passed/$1" && git diff --quiet "$base" HEAD -- go.mod tools .ci 2>/dev/null && echo "$base"
}

is_due() { # is_due STEP: when in doubt, it is
	local base files paths
	base=$(last_passed "$1") || return 0
	files=$(files_of "$1") || return 0
	mapfile -t paths <<<"$files"
	! git diff --quiet "$base" HEAD -- "${paths[@]}"
}
