# Every linter is named here, and every exclusion says why. golangci-lint's own defaults and presets are off.
version: "2"

run:
  timeout: 10m

linters:
  default: none
  enable:
    - bodyclose        # an HTTP body that is not closed keeps its connection
    - copyloopvar      # copies that Go 1.22 made needless
    - durationcheck    # duration * duration
    - errcheck         # an error nobody looks at
    - errorlint        # == and type assertions that miss wrapped errors
    - fatcontext       # contexts that grow in a loop
    - gochecknoinits   # style: no init()
    - govet
    - ineffassign
    - makezero         # append to a slice made with a length
    - misspell
    - nilerr           # returns nil after seeing an error
    - noctx            # requests that cannot be cancelled
    - nolintlint       # a nolint must name its linter and its reason
    - predeclared      # a variable named len
    - revive
    - sqlclosecheck    # costs nothing; we have no SQL
    - staticcheck      # the whole of it: SA, S, ST and QF; so it is not run a second time by itself
    - unconvert
    - unparam          # a parameter that is always the same
    - unused
    - usetesting       # t.Context, t.TempDir, t.Setenv instead of their older forms
    - wastedassign

  settings:
    errcheck:
      exclude-functions:
        - (net.Conn).Close              # closing is how both ends stop; there is nothing left to do about its error
        - (net.Listener).Close
        - (*net.TCPConn).Close
        - (*net.conn).Close             # as the linter calls it where it is promoted
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (*os.Process).Kill            # races with the process's own end; Wait tells how it ended
    govet:
      enable-all: true
      disable:
        - fieldalignment                # the order of fields is for the reader; where size counts, a test measures it
        - shadow                        # err in a nested scope is idiomatic
    misspell:
      ignore-rules: [mosquitto]         # the name of MQTT's usual clients
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: atomic
        - name: bare-return
        - name: blank-imports
        - name: confusing-results
        - name: constant-logical-expr
        - name: context-as-argument
        - name: context-keys-type
        - name: datarace
        - name: defer
          arguments: [["loop", "method-call", "recover", "return"]] # not call-chain (defer enter()() is an idiom), not immediate-recover (we recover in the deferred function itself)
        - name: duplicated-imports
        - name: error-naming
        - name: error-return
        - name: exported
          arguments: ["disableStutteringCheck"] # executor.Executor and space.Space are the plain names
        - name: identical-branches
        - name: import-shadowing
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: time-equal
        - name: unconditional-recursion
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks:
        - all
        - -ST1000                       # internal/test/deps checks package comments, also of packages that do not compile yet
        - -ST1003                       # revive's naming rules are enough: it wants IDs where the wire says Id
        - -QF1010                       # it converts where a method prints better
        - -QF1001                       # !(a && b) is often how the sentence reads
        - -QF1008                       # the embedded field's name in a selector is sometimes what the reader needs

  exclusions:
    generated: strict
    rules:
      - linters: [revive]
        text: exported const .* should have comment   # a comment at the end of the line is one, and reads better in a table of constants
      - linters: [errcheck]
        text: ^Error return value is not checked
        source: <-\w+( }\(?\)|:)?$         # a receive that only waits for a goroutine; staticcheck rejects _ = <-c
      - path: _test\.go
        linters: [errcheck]
        text: Close|Leave|Fprint|Members|Watch          # in a test what matters is checked before the clean-up
      - path: _test\.go
        linters: [unparam, noctx]         # helpers keep their shape when one test uses them; loopback needs no context
      - path: internal/base/codec/sendable_test\.go
        linters: [unused]
        text: ^field                      # fields that do not travel are what it is about
      - path: _test\.go
        linters: [revive]
        text: exported|import-shadowing   # what a test file exports nobody imports
      - path: (^|/)bench/|small/(gear|grpc|nats)/main
        linters: [errcheck, noctx]        # programs that measure and exit: what went missing shows in the counts that they compare
      - path: small/grpc/main
        linters: [revive]
        text: context-as-argument         # grpc's own signature of a handler

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
