# Few linters, each for a reason. Length and complexity are for review.
version: "2"

run:
  timeout: 30m # on a machine that has compiled nothing yet

issues: # one run shows every finding
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: none
  enable:
    - govet # what the compiler lets through
    - staticcheck # the same, deeper
    - errcheck # an error is handled or returned
    - errorlint # errors are wrapped, so they are compared with errors.Is
    - unused
    - ineffassign
    - unconvert
    - unparam # a parameter that never varies is a constant
    - bodyclose
    - contextcheck # a cancelled caller cancels what it called
    - containedctx # a context belongs to a call, not to a value
    - noctx # every network call can be cancelled
    - exhaustive # a new code or state is thought of everywhere
    - usetesting # tests clean up after themselves
    - sloglint # log keys are the domain's words, in one spelling
    - depguard # each heavy dependency has one door
    - forbidigo # output and exit codes are the commands' affair
    - nolintlint # an exception gives its reason

  settings:
    exhaustive:
      default-signifies-exhaustive: true # a default was written on purpose
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      no-mixed-args: true
      static-msg: true
      key-naming-case: snake
      forbidden-keys: [err] # errors are logged as "error" in all processes
    staticcheck:
      checks:
        - all
        - -ST1000 # package comments are looked at in review; a folder's files share one
        - -ST1003 # generated protobuf names meet ours
        - -ST1020 # comments say what a thing is, in whatever form reads best
        - -ST1021
        - -ST1022
        - -QF1001 # De Morgan's other form is not always the clearer one
        - -QF1008 # naming the embedded field can be what explains the line
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print(|f|ln)$
          msg: take an io.Writer, or log
        - pattern: ^os\.Exit$
          msg: return an error; main decides the exit code
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: pure code takes the time as an argument
    depguard:
      rules:
        raft:
          list-mode: lax
          files: ["!**/core/replica/**"]
          deny:
            - pkg: github.com/hashicorp/raft
              desc: its door is core/replica
            - pkg: github.com/hashicorp/raft-wal
              desc: its door is core/replica
            - pkg: github.com/cockroachdb/pebble
              desc: its door is core/replica/store
        websocket:
          list-mode: lax
          files: ["!**/protocol/transport/**"]
          deny:
            - pkg: github.com/gorilla/websocket
              desc: its door is protocol/transport
            - pkg: github.com/quic-go
              desc: its door is protocol/transport
        yaml:
          list-mode: lax
          files: ["!**/protocol/ops/**"]
          deny:
            - pkg: go.yaml.in/yaml
              desc: its door is protocol/ops
        matcher:
          list-mode: lax
          files: ["!**/filter/**"]
          deny:
            - pkg: github.com/cloudflare/ahocorasick
              desc: its door is filter
        numbers:
          list-mode: lax
          files: ["!**/predictor/**"]
          deny:
            - pkg: gonum.org/v1/gonum
              desc: its door is predictor
        kubernetes:
          list-mode: lax
          files: ["!**/fleet/**", "!**/predictor/**"]
          deny:
            - pkg: k8s.io/client-go
              desc: its doors are fleet and predictor
            - pkg: github.com/fluxcd
              desc: its door is fleet

  exclusions:
    generated: strict
    presets:
      - std-error-handling # a Close after reading, or a print to a terminal, has nobody to tell
    rules:
      - path-except: ^((core/(machine|room|control|replica/election)|protocol/history|filter/(fold|bundle|corpus)|predictor/(emd|arima|forecast)|fleet/gitops/render|federation/region)/|filter/[^/]+\.go$)
        linters: [forbidigo]
        text: pure code takes the time
      - path: _test\.go$
        linters: [forbidigo]
        text: pure code takes the time # tests of pure code may use timeouts
      - path: (^|/)main\.go$
        linters: [forbidigo]
        text: main decides the exit code
      - linters: [contextcheck] # what is started here outlives the call: its Close ends it, not the caller's context
        text: ^Function `(\S+->)?(Start|New|Close|open|Listener|QUIC)\S*` should pass
      - path: ^fleet/bench/suite/
        linters: [contextcheck] # its rig.T carries the context, as in a test
      - path: _test\.go$
        linters: [noctx] # a listener on loopback is there at once
        text: net\.Listen must
      - path: _test\.go$
        linters: [unparam] # a helper's parameter documents the case even when all cases agree
        text: always receives
      - linters: [unparam] # a function literal has the signature of the place where it is used
        text: ^\S+\$\d+ -

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: github.com/barrage-im/barrage
  exclusions:
    generated: strict
