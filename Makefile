# make check is what CI runs (.ci/run); steps of it: make check STEPS="lint race". docs/internals/ci.md explains them.
.PHONY: quick check check-full check-release test frozen lint soak jitter corpus goroot runtime-lint runtime-coverage judge bench figures series fuzz api pages release console

BASE  ?=
STEPS ?=
FROZEN ?= ./...
SOAK  ?= 0s
FUZZ  ?= 60s
RUNS  ?= 100
COVER ?=
BENCHTIME ?= 2s
JITTER ?= -count=10 -run . ./...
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

# Long series with new seeds; for some: make soak STEPS="failovers spaces" SOAK=1h. STEPS=--list names them.
soak:
	SOAK=$(SOAK) bash .ci/soak $(STEPS)

# The tests ten times, while their processes are stopped at random for up to 400 ms; for some: make frozen FROZEN=./shared
frozen:
	go build -o .bin/freeze ./internal/test/testkit/freeze
	DISTGEAR_SEED=new go test -exec "'$(CURDIR)/.bin/freeze' -runs 10" -vet=off -count=1 -timeout 0 -p 4 -run . $(FROZEN)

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
	go test -run '^TestVectorStores$$' ./internal/test/programs/conformance -simd

bench:
	go test -run '^$$' -bench . -benchtime $(BENCHTIME) ./...
	cd bench && go run .

# Measures and rewrites docs/reference/performance.md and the README's figures, in under an hour. See bench/README.md.
figures:
	cd bench && go run ./pages

# Measures and rewrites bench/series.md, which takes hours.
series:
	cd bench && go run ./pages -series

# Each fuzz target in turn, for FUZZ each.
fuzz:
	@for pkg in $$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' ./...); do \
		for f in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]+' $$pkg/*_test.go | sed 's/func //'); do \
			echo "── $$pkg $$f"; (cd $$pkg && go test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZ) .) || exit 1; done; done

# Rewrites api.txt: what each public package exports. The test in internal/test/deps compares it.
api:
	go test ./internal/test/deps -run TestAPI -count=1 -rewrite

# Rewrites the generated pages: those on commands, configuration and HTTP in docs/reference, and docs/internals/packages.md.
pages:
	go test ./internal/test/deps -run TestPackagesPage -count=1 -rewrite
	go test ./internal/config/settings -run TestReference -count=1 -rewrite
	go test ./internal/ops/cli -run TestReference -count=1 -rewrite
	go test ./gateway -run TestReference -count=1 -rewrite

# Writes the archives of this commit and their checksums to dist; for some: make release TARGETS=linux/amd64
release:
	go run ./internal/ops/release $(TARGETS)

# Rewrites internal/ops/console/dist, the console's embedded files, from the sources. Needs Node.js 26.
console:
	cd internal/ops/console/_web && npm ci && npm run format && npm run check && npm run build
