# shellcheck shell=bash disable=SC2154
# The steps of the check. Each step_NAME runs in a subshell, in the root of the mirror, and fails at its
# first failing command. $form is landing, full or release; docs/internals/ci.md lists the differences.

conformance=./internal/test/programs/conformance
core=./internal/test/library/core
drivers=internal/test/library/sql/drivers # a module of its own
machines=(./internal/machine/... ./internal/ledger/{fsm,work} ./internal/node/objects/lockcache ./internal/node/runs/plan ./internal/woven/{asm,placement}) # pure, and explored at length

# These only compute, or wait for the go command. They start no goroutine, so -race would only slow them down.
sequential=(./geartest/history ./internal/{test/deps,net/membership/members,base/userjson,hub/statedump,woven/readahead,program/check{,/servers}} ./internal/test/programs/{survey,workbench})

# At whole length these move hundreds of megabytes, which takes minutes with -race.
bulky=(./hub ./examples/wordcount)
bulky_stored='^TestStored_MovesToThreeAndBack$' # it has no smaller size
bulky_runs='^Test(Durable_WidePlan|Compact_ReplaysAlike)$'
# These pass values of 64 MiB at whole length. With -race they choose a smaller size themselves, so the step race runs them too.
bulky_values='^Test(Large_StepsChildrenAndUndos|Seal_LimitsStay)$'
# In the first two the hubs are processes without -race. The last six repeat TestPrograms in other modes of the woven runtime, which -race does not see.
bulky_programs='^Test(Pauses|Edits_CopiesReadWhatWasSet|Paged_LargerThanMemory|Paged_Model|Moves_ABufferTakesAtMostTwiceItsSize|Collection_MemoryIsFlat|LazyMapsOfCopies|Verify|Verify_WithCheckpoints|Steps|Race|Moving|Losing)$'

race=(-race -gcflags=all=-dwarf=false) # debug information takes a tenth of the compiler's time

# By default the race detector delays the exit of each process by a second. It also maps the shadow memory of
# each allocation above 32 KiB again, and the page faults then take a fifth of a hub's time.
export GORACE=${GORACE:-atexit_sleep_ms=10 clear_shadow_mmap_threshold=16777216}

# ── What steps are written with

is_release() { [ "$form" = release ]; }

for_release() { # for_release LONG USUAL: prints the first in the check of a release, and otherwise the second
	if is_release; then echo "$1"; else echo "${2:-}"; fi
}

not_checked() { # not_checked WHAT REASON: reports what cannot run here; the verdict repeats it, and the step stays due
	touch "$logs/$step.incomplete"
	echo "NOT CHECKED: $1: $2" | tee -a "$logs/left"
}

give_up() { echo "$1" >&2 && exit 1; }

shorten() { tee -a "$logs/$step.tests" | awk -f "$root/.ci/compact.awk"; } # the log keeps all of the output

go_test() { # go_test ARGUMENTS…: without vet, which the linter has run
	# go test compiles and links one package while it runs another. The running one has leases, and so comes first.
	go test -vet=off ${DISTGEAR_VERBOSE:+-v} -toolexec 'env GOGC=400 nice -n 10' "$@" 2>&1 | shorten
}

affected() { # prints the import paths of the packages that the changes since this step last passed can affect
	local base folders=./...
	if [ "$form" = landing ] && base=$(last_passed "$step"); then
		folders=$(go run ./internal/test/testkit/quick -list -base "$base") || return
	fi
	xargs go list <<<"$folders"
}

among() { grep -xFf <(go list "$@") || [ $? = 1 ]; } # among PATTERN…: passes on the import paths that match

except() { grep -vxFf <(go list "$@") || [ $? = 1 ]; } # except PATTERN…: passes on the others

with_goroutines() { # with_goroutines PATTERN…: prints those packages that start a goroutine, in their code or tests; in others -race can find nothing
	local package dir
	go list -f '{{.ImportPath}} {{.Dir}}' "$@" | while read -r package dir; do
		if grep -qE '^\s*go \w|\.Go\(|AfterFunc\(' "$dir"/*.go; then echo "$package"; fi
	done
}

# ── Every landing

step_format() {
	local unformatted
	unformatted=$(git ls-files -z '*.go' | xargs -0 gofmt -l -s)
	[ -z "$unformatted" ] || give_up "gofmt -s would change: $unformatted"
}

step_modules() {
	local module
	for module in . bench "$drivers" tools; do go -C "$module" mod verify; done
	for module in . bench "$drivers"; do go -C "$module" mod tidy -diff; done # tools has no packages of its own
}

step_build() { # the linter and the tests start together, and would both compile what neither has finished
	GOGC=400 go list -export -test ./... >/dev/null
}

step_lint() {
	local module
	if need_shellcheck; then shellcheck -x .ci/run .ci/mirror .ci/postgres .ci/soak .ci/*.sh; else not_checked "the scripts in .ci" "there is no shellcheck"; fi
	if need_actionlint; then actionlint; else not_checked "the GitHub workflows" "there is no actionlint"; fi

	need_linter
	for module in . bench "$drivers"; do
		# The linter's cache has absolute paths. If they lead to another clone, it misses nolint comments.
		(cd "$module" && GOLANGCI_LINT_CACHE=$cache/check/lint GOGC=300 GOMEMLIMIT=6GiB \
			"$bin/golangci-lint" run --config "$root/.golangci.yml" --allow-parallel-runners --timeout 1h ./...)
	done
}

step_runtime() { # vet and staticcheck for what compiles only within the woven Go
	need_linter
	GOGC=300 go run ./internal/test/programs/workbench lint "$bin/golangci-lint"
}

step_types() { # of the console; and its embedded files are what its sources give
	need_npm || give_up "the console needs Node.js 26 or later, with npm"
	cd internal/ops/console/_web || exit
	npm ci --no-audit --no-fund --prefer-offline
	npm run check

	rm -rf "$bin/console"
	node build.js "$bin/console"
	diff -rq "$bin/console" ../dist || give_up "internal/ops/console/dist is not up to date: run make console"
}

step_weave() { # makes the Go that builds woven programs, so that those minutes count against no other test's timeout
	GOGC=400 go_test -count=1 -timeout 20m -run '^TestPrepare_HappensOnce$' ./internal/program/toolchain
}

step_test() { # the README's command, as it is written
	go clean -testcache # Go does not see what the programs that tests build and start have read
	go test ./... 2>&1 | shorten
}

# ── The steps that choose their packages by the change

step_whole() { # every interleaving of the state machines, without -race
	local packages
	affected >"$logs/affected.whole"
	mapfile -t packages < <(among "${machines[@]}" "${sequential[@]}" <"$logs/affected.whole")
	DISTGEAR_TESTS=whole go_test -timeout 1h "${packages[@]}" # internal/test/deps is always among them
	if is_release; then go_test -timeout 1h ./internal/base/cron -all; fi # every clock change of every time zone
}

step_race() { # also the fuzz seeds
	need_c_compiler || give_up "-race needs a C compiler: install gcc"
	need_ip || not_checked "links cut in network namespaces" "there is no ip command, so a proxy cuts them"
	if [ "$form" = landing ]; then race_affected; else race_all; fi
}

race_all() {
	local flags=("${race[@]}" -timeout 20m) elsewhere=("$conformance" ./internal/ops/cli "./${drivers%/*}" "${machines[@]}") whole plain=("${machines[@]}") status=0
	if ! is_release; then
		go_test "${flags[@]}" -run "$bulky_runs" $core ./internal/node/runs || status=1
		flags+=(-skip "$bulky_stored|$bulky_runs")
		elsewhere+=("${sequential[@]}" "${bulky[@]}")
		mapfile -t plain < <(go list "${bulky[@]}" && with_goroutines "${machines[@]}")
	fi
	mapfile -t whole < <(go list ./... | except "${elsewhere[@]}")

	# A third package uses the time in which the others wait for leases and elections.
	DISTGEAR_TESTS=whole go_test "${flags[@]}" -p 3 "${whole[@]}" || status=1
	go_test "${flags[@]}" -parallel 4 -run . "${plain[@]}" || status=1 # -run selects the long tests too
	if [ $status = 0 ]; then : >"$backlog"; fi
	return $status
}

race_candidates() { # prints the packages in which -race can find something, and which no other step runs with it
	with_goroutines "${machines[@]}"
	go list ./... | except $conformance ./internal/test/compat "${machines[@]}" "${sequential[@]}"
}

race_affected() { # at plain length: the changed packages; then, while there is time, the backlog and the importers, nearest first
	local package required=() optional=() batch=4
	race_candidates >"$logs/candidates"
	affected >"$logs/affected"
	while read -r package; do
		if is_changed "$package"; then required+=("$package"); else optional+=("$package"); fi
	done < <(grep -hxFf "$logs/candidates" "$backlog" "$logs/affected" | awk '!seen[$0]++')

	# The first batch runs whatever the time, so that the backlog cannot starve. The time is checked
	# only between batches, because an interrupted test would leave its processes behind.
	while ((${#required[@]} > batch)) && ! is_past_cutoff; do
		race_plain "${required[@]:0:batch}"
		required=("${required[@]:batch}")
	done
	optional=("${required[@]:batch}" "${optional[@]}") # those that the cutoff has left
	race_plain "${required[@]:0:batch}" "${optional[@]:0:batch}"
	optional=("${optional[@]:batch}")
	while ((${#optional[@]} > 0 && SECONDS < limit - 180)); do
		race_plain "${optional[@]:0:batch}"
		optional=("${optional[@]:batch}")
	done

	printf '%s\n' "${optional[@]}" >"$backlog"
	if [ ${#optional[@]} -gt 0 ]; then
		echo "DEFERRED to the next landing: -race for ${optional[*]#"$(go list -m)/"}" >>"$logs/left"
	fi
}

race_plain() { # race_plain PACKAGE…: also their long tests, which -run selects
	if [ $# -gt 0 ]; then go_test "${race[@]}" -timeout 20m -parallel 4 -run . "$@"; fi
}

is_changed() { # is_changed PACKAGE: reports whether its own source has changed since the step race last passed
	local base dir
	base=$(last_passed race) || return 0
	dir=.${1#"$(go list -m)"}

	local sources=(":(glob)$dir/*.go")
	if [ "$dir" = $core ]; then sources+=(':(glob)*.go'); fi # it has the tests of the root package
	! git diff --quiet "$base" HEAD -- "${sources[@]}"
}

# ── Unchanged programs

step_programs() { # the corpus; by itself, because it keeps every processor busy
	local run=(-count=1 -timeout 30m -parallel 4 "$conformance")
	if [ "$form" = landing ]; then
		need_c_compiler || not_checked "programs with cgo" "there is no C compiler"
		go_test "${run[@]}" -run . -landing # -run selects the long tests too
		return
	fi

	need_c_compiler || give_up "-race needs a C compiler: install gcc"
	if need_haproxy; then run+=(-haproxy "$(command -v haproxy)"); else not_checked "the shop behind a load balancer" "there is no haproxy"; fi
	if is_release; then
		DISTGEAR_TESTS=whole go_test "${race[@]}" "${run[@]}"
		return
	fi

	DISTGEAR_TESTS=whole go_test "${race[@]}" "${run[@]}" -skip "$bulky_programs" -third
	DISTGEAR_TESTS=whole go_test "${run[@]}" -run "$bulky_programs" -third
	go_test "${race[@]}" "${run[@]}" -run "$bulky_programs"
}

step_commands() { # at whole length, the command line's tests build and run woven programs
	local flags=(-count=1 -timeout 20m)
	if [ "$form" != landing ]; then flags+=("${race[@]}"); fi
	DISTGEAR_TESTS=whole go_test "${flags[@]}" ./internal/ops/cli
}

step_machines() { # run -hosts with a real sshd, in network namespaces; and built files with privileges
	if [ "$(id -u)" != 0 ] || ! unshare --net true; then
		not_checked "hosts over ssh" "network namespaces need root"
	elif ! need_sshd || ! need_c_compiler; then
		not_checked "hosts over ssh" "there is no sshd, ssh, ip or C compiler"
	else
		go_test "${race[@]}" -count=1 -timeout 20m -run '^Test(SSHD|Root)_' ./internal/ops/cli ./internal/program/sshconn
	fi
}

# For a release, copies also run on arm64, and read the kept state there.
sample="Programs|Verify|Race|Finding_.*|IndirectEffects$(for_release '|Copies_Upgrades.*|Copies_StoredValuesMeanTheSame')"

step_arm64() { # a sample of the corpus under qemu, where a run takes ten times as long
	if need_qemu; then
		go_test -count=1 -timeout 30m -run "^Test($sample|Restart)\$" $conformance -arm64 -runs "$(for_release 4 1)" -hang 3m
	else
		not_checked arm64 "there is no qemu-aarch64-static"
	fi
}

step_cross() { # building for another platform; no compiler runs under qemu
	local packages=(./internal/program/toolchain)
	if need_qemu; then packages+=(./internal/ops/cli); else not_checked "builds for another architecture" "there is no qemu-aarch64-static"; fi
	GOGC=400 go_test -count=1 -timeout 1h -run '^TestCross_' "${packages[@]}"
}

step_darwin() { # nothing of this can run here
	GOGC=400 GOOS=darwin GOARCH=arm64 go build -ldflags=-s -o /dev/null ./cmd/distgear
	GOGC=400 GOOS=darwin GOARCH=arm64 go vet ./...
}

# ── Deployment and operation

step_console() { # in a browser, with a real cluster
	need_npm || give_up "the console needs Node.js 26 or later, with npm"
	need_chromium || give_up "the console's tests need Chromium: install it, or name it in CHROMIUM"
	cd internal/ops/console/_web || exit
	npm ci --no-audit --no-fund --prefer-offline
	npm test
}

step_ship() { # go install, an archive, the files in deploy/, and an upgrade from the release before
	local skip='^$'
	if ! git cat-file -e "$(cat internal/ops/release/testdata/previous.txt)^{tree}" 2>/dev/null; then
		not_checked upgrade "this clone lacks the release before (git fetch --unshallow)"
		skip+='|TestUpgrade'
	fi
	if ! need_systemd; then
		not_checked "systemd unit" "there is no systemd-analyze"
		skip+='|TestSystemd_Valid'
	fi
	if ! need_kubernetes; then
		not_checked "Kubernetes manifest" "micromamba could not install kube-apiserver and etcd"
		skip+='|TestKubernetes_Valid'
	fi
	GOGC=400 PATH=$kubernetes/bin:$PATH go_test -count=1 -timeout 1h -parallel 3 -skip "$skip" ./internal/ops/release
}

step_postgres() { # the outbox and a woven pool on a real PostgreSQL, through database/sql and pgx; then the outbox on SQLite. All with kills
	local flags=(-C "$drivers" -vet=off -count=1 -timeout 20m)
	need_postgres || give_up "install PostgreSQL, or put its initdb into PATH"
	if [ "$form" != landing ]; then
		need_c_compiler || give_up "-race needs a C compiler: install gcc"
		flags+=("${race[@]}")
	fi

	export DISTGEAR_TESTS=whole
	bash .ci/postgres go test "${flags[@]}" ./... 2>&1 | shorten
	DISTGEAR_STEP='' go test "${flags[@]}" 2>&1 | shorten # without the tests that need the server
}

step_s3() { # continuous backups in a real S3 server, which the tests start on loopback
	if need_weed; then
		go_test -count=1 -timeout 10m -run '^TestS3_' ./internal/ops/s3store ./internal/test/recovery
	else
		not_checked "backups to S3" "there is no weed, the program of SeaweedFS"
	fi
}

step_monitoring() { # promtool reads a real scrape, the alerts and the dashboard's queries
	need_promtool || give_up "install promtool, which comes with Prometheus"
	go_test -count=1 -run '^TestPromtool_' ./internal/ops/scrape ./hub
}

step_vuln() { # a finding fails; a vulnerability database that cannot be reached does not
	local module out
	build_tool golang.org/x/vuln/cmd/govulncheck
	for module in . bench; do
		if out=$(govulncheck -C $module ./... 2>&1); then
			echo "$module: $out"
		elif grep -qE 'fetching vulnerabilities|dial tcp|no such host|lookup .* on|server misbehaving|Forbidden' <<<"$out" && ! grep -q '^Vulnerability #' <<<"$out"; then
			not_checked "vulnerabilities of module $module" "the database could not be reached"
		else
			give_up "$out"
		fi
	done
}

# ── Load, faults and random input

step_chaos() { # masters, workers, submitters and hubs are killed and frozen
	need_c_compiler || give_up "-race needs a C compiler: install gcc"
	go_test "${race[@]}" -count=1 -timeout 10m -run '^TestDurable_Chaos$' $core -chaos "$(for_release 60s 15s)"
	go_test -count=1 -timeout 10m -run '^TestChaos$' ./internal/node/tasks -soak "$(for_release 60s 15s)"
}

step_bulk() { # at whole length without -race: the tests of the bulky packages, from each file that asks for the length
	local package tests
	for package in "${bulky[@]}"; do
		tests=$(grep -lE 'testkit\.(Sized|Whole)' "$package"/*_test.go | xargs grep -hoE '^func Test\w+' | cut -c6- | paste -sd'|')
		DISTGEAR_TESTS=whole go_test -run "^($tests)\$" "$package"
	done
	DISTGEAR_TESTS=whole go_test -run "$bulky_stored|$bulky_runs|^TestDurable_FullJournalIsCancelled\$" ./internal/test/compat $core ./internal/node/runs
	DISTGEAR_TESTS=whole go_test -p 1 -timeout 20m -run "$bulky_values" ./internal/test/library/{long,seal} # one at a time: each takes gigabytes
}

step_fuzz() { # five targets that the seed chooses, or for a release all. Each gets 10 000 inputs: a bound in seconds fails now and then when it is over
	local all first i at
	mapfile -t all < <(git grep -oE '^func Fuzz\w+' -- '*_test.go' ':!*/testdata/*' | sed -E 's|^|./|; s|/[^/]*:func |:|')
	first=$(cksum <<<"$DISTGEAR_SEED" | cut -d' ' -f1)

	# Neighbours often share a package, which is then compiled once.
	for ((i = first; i < first + $(for_release ${#all[@]} 5); i++)); do
		at=${all[i % ${#all[@]}]}
		echo "$at"
		# Only our packages guide the fuzzer: `go test -fuzz` would compile NATS and the standard library again.
		go test -c -vet=off -ldflags=-w "-gcflags=$(for_release ./...=)-d=libfuzzer" -o "$bin/fuzz.test" "${at%:*}"
		(cd "${at%:*}" && "$bin/fuzz.test" -test.run '^$' -test.fuzz "^${at#*:}\$" -test.fuzztime 10000x -test.fuzzminimizetime 1x -test.fuzzcachedir "$bin/fuzz")
	done
}

step_bench() { # each benchmark once, so that they keep working; the figures come from `make bench`
	local once=(-vet=off -bench . -benchtime 1x) stores=(./hub ./internal/program/host) size=(-store 8) others
	need_rivals || not_checked "benchmarks of some rivals" "there is no redis-server or no PostgreSQL"
	if is_release; then size=(); fi

	# For a package without benchmarks, go test would link a binary in vain.
	mapfile -t others < <(git grep -l '^func Benchmark' -- '*_test.go' ':!bench' ':!*/testdata/*' | xargs dirname | sort -u | sed 's|^|./|' | xargs go list | except "${stores[@]}")
	go test "${once[@]}" -run '^$' "${others[@]}"
	go test "${once[@]}" -run '^$' "${stores[@]}" "${size[@]}"
	go test -C bench "${once[@]}" ./...
}
