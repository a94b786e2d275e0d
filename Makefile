# make check is what CI runs (.ci/run); steps of it: make check STEPS="lint race". docs/internals/ci.md explains them.
.PHONY: quick check check-full check-release test frozen lint soak jitter corpus goroot runtime-lint runtime-coverage judge bench figures fuzz api pages release console

BASE  ?=
STEPS ?=
FROZEN ?= ./...
SOAK  ?= 10m
FUZZ  ?= 60s
RUNS  ?= 100
COVER ?=
BENCHTIME ?= 2s
ROUNDS ?= 3
JITTER ?= -count=10 ./...
JUDGE ?= archive/... compress/... container/... crypto crypto/aes crypto/cipher crypto/des crypto/dsa crypto/ecdh crypto/ecdsa \
	crypto/ed25519 crypto/elliptic crypto/hkdf crypto/hmac crypto/md5 crypto/mlkem crypto/pbkdf2 crypto/rand crypto/rc4 crypto/rsa \
	crypto/sha1 crypto/sha256 crypto/sha3 crypto/sha512 crypto/subtle encoding/... hash/... image/... math/... regexp/... text/...

check:
	bash .ci/run $(STEPS)

# What is not committed, or else the last commit, and all that it can affect; for a branch: make quick BASE=main
quick:
	@go run ./internal/test/testkit/quick -base "$(BASE)"

# All steps, at whole length. Run it before an issue closes.
check-full:
	bash .ci/run --full $(STEPS)

# The same, and longer still.
check-release:
	bash .ci/run --release $(STEPS)

test:
	go test ./...

lint:
	bash .ci/run format lint

# The tests that measure a time which a page states. Only DISTGEAR_TIMED=1 makes them judge it.
TIMED = Takeover|Node_HolderIsGone|Membership_DiesDuringATakeover|Recovery|Process_FrozenThawedKilled|StandbyTakesOver|Dial_DeadAddresses|Match_Many|ProgramHeap_.*|Programs_.*|CopiesState_.*

# The same tests again and again with other seeds, under the race detector. A failure prints its seed.
soak:
	@export DISTGEAR_SEED=new; end=$$(($$(date +%s) + $$(echo $(SOAK) | sed 's/h/*3600/;s/m/*60/;s/s//' | { read e; echo $$(($$e)); }))); \
	round=0; while [ $$(date +%s) -lt $$end ]; do round=$$((round + 1)); echo "── round $$round"; \
		go test -race -count=1 -shuffle=on ./... && go test -race -count=1 -run TestHubGone ./internal/test/library/core -hubgone 12s \
		&& DISTGEAR_TIMED=1 go test -count=1 -timeout 30m -run 'TestChaos|TestTakeover' ./hub -chaos 10 \
		&& DISTGEAR_TIMED=1 go test -count=1 -p 1 -parallel 1 -run '^Test($(TIMED))$$' ./hub ./internal/node/tasks ./internal/ledger/replica ./internal/net/broker ./internal/node/runs/journal \
		&& DISTGEAR_TIMED=1 go test -count=1 -timeout 30m -run 'TestPlacement_(ByGain|Large|Contenders)' ./internal/test/programs/conformance \
		&& DISTGEAR_TIMED=1 bash .ci/run console \
		&& go test -count=1 -timeout 30m -run TestLargeObjects ./hub -large 1000000 \
		&& go test -count=1 -run TestHugeCommit ./internal/test/programs/conformance -commit 2300 -hang 5m \
		&& go test -count=1 -run '^TestCopies$$/kills' ./internal/test/programs/conformance -runs 1000 \
		&& go test -count=1 -timeout 30m -run TestCopies_Chaos ./internal/test/programs/conformance -kills 1000 \
		&& go test -count=1 -timeout 30m -run TestInheriting_Deaths ./internal/test/programs/conformance -deaths 500 \
		&& go build -o .bin/distgear ./cmd/distgear && (cd bench/servers/specimen && ../../../.bin/distgear build -o ../../../.bin/specimen .) \
		&& go run -C bench ./servers -distgear ../.bin/distgear -n 1000 faults ../.bin/specimen \
		&& DISTGEAR_TESTS=whole go test -count=1 -timeout 30m -run TestCopies_Outages ./internal/test/programs/conformance -outage 3m -hang 5m \
		&& go test -count=1 -timeout 2h -run 'TestSurvival_(Shapes|Examples|Files)' ./internal/test/programs/conformance -strikes 1000 \
		&& go test -count=1 -timeout 2h -run 'Test(Moving|Losing)$$' ./internal/test/programs/conformance -runs 10 \
		&& go run -C bench . -batch -run '^batch-kills-' -kills 100 \
		&& go test -count=1 -run TestCrash ./internal/node/runs -whole \
		&& go test -C internal/test/library/sql/drivers -v -count=1 -timeout 30m -run TestKills -kills 1000 \
		&& bash .ci/postgres go test -C internal/test/library/sql/drivers -v -count=1 -timeout 1h -run TestKills -kills 1000 \
		&& go test -count=1 -timeout 20m -run TestChaos ./internal/node/tasks -soak 60s \
		&& go test -race -count=1 -timeout 20m -run TestDurable_Chaos ./internal/test/library/core -chaos 60s \
		&& go test -v -count=1 -timeout 1h ./internal/test/shopweek -long \
		&& go test -v -count=1 -timeout 1h -run TestDeploys_UnderLoad ./internal/test/shopweek -deploys 1000 \
		&& go test -v -count=1 -timeout 1h -run TestNested_LongBacklog ./executor -parents 100000 \
		&& go test -v -count=1 -timeout 1h -run TestDestroy_MemoryReturns ./shared -names 1000000 \
		&& go test -race -count=1 -timeout 20m -run TestScenarios ./space \
		&& go test -race -count=1 -timeout 20m -run TestBoard_SurvivesFaults ./blackboard -soak \
		&& go test -race -count=1 -timeout 20m -run TestConformance ./shared -soak 20s || exit 1; done

# The tests ten times, while their processes are stopped at random for up to 400 ms; for some: make frozen FROZEN=./shared
frozen:
	go build -o .bin/freeze ./internal/test/testkit/freeze
	DISTGEAR_SEED=new go test -exec "'$(CURDIR)/.bin/freeze' -runs 10" -vet=off -count=1 -timeout 0 -p 4 $(FROZEN)

# The tests with random pauses where goroutines synchronize; for some: make jitter JITTER="-count=100 -run TestMap ./shared"
jitter:
	go run ./internal/test/testkit/jitter .bin/jitter
	DISTGEAR_SEED=new go test -overlay .bin/jitter/overlay.json -vet=off -timeout 0 $(JITTER)

# Every unchanged program RUNS times on a busy machine. A failure prints the command that repeats it.
corpus:
	DISTGEAR_SEED=new go test -v -timeout 0 -run '^TestPrograms$$' ./internal/test/programs/conformance -runs $(RUNS) -busy 2

# A GOROOT in .bin/goroot, in which an editor understands the woven runtime.
goroot:
	go run ./internal/test/programs/workbench goroot

runtime-lint:
	bash .ci/run runtime

# Which statements of the woven runtime the corpus reaches; to add one program: make runtime-coverage COVER="-add -run TestPrograms/zoo"
runtime-coverage:
	go run ./internal/test/programs/workbench coverage $(COVER)

# Go's own tests, with objects made in one process and used in another; for a library: make judge JUDGE=MODULE@VERSION
# crypto/x509 is left out, because its tests generate large RSA keys at the start of every process.
judge:
	go run ./internal/test/programs/judge $(JUDGE)
	go test -tags simd -run '^TestVectorStores$$' ./internal/test/programs/conformance

bench:
	go test -run '^$$' -bench . -benchtime $(BENCHTIME) ./...
	cd bench && go run .

# Measures everything, and rewrites docs/reference/performance.md and the README's table of speeds. See bench/README.md.
figures:
	cd bench && go run ./pages -n $(ROUNDS)

# Each fuzz target in turn, for FUZZ each.
fuzz:
	@for pkg in $$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' ./...); do \
		for f in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]+' $$pkg/*_test.go | sed 's/func //'); do \
			echo "── $$pkg $$f"; (cd $$pkg && go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZ) .) || exit 1; done; done

# Rewrites api.txt: what each public package exports. The test in internal/test/deps compares it.
api:
	go test ./internal/test/deps -run TestAPI -count=1 -rewrite

# Rewrites the pages that are made of the program: docs/reference/commands.md and docs/reference/http.md.
pages:
	go test ./internal/ops/cli -run TestReference -count=1 -rewrite
	go test ./gateway -run TestReference -count=1 -rewrite

# Writes the archives of this commit and their checksums to dist; for some: make release TARGETS=linux/amd64
release:
	go run ./internal/ops/release $(TARGETS)

# Rewrites internal/ops/console/dist, the console's embedded files, from the sources. Needs Node.js 20.
console:
	cd internal/ops/console/_web && npm ci && npm run format && npm run check && npm run build
