# Linters of weir: few, and each one meant. Run: make lint
version: "2"

run:
  timeout: 15m
  build-tags: [slow]
  allow-serial-runners: true # with make -j, the run for one module waits for that of another

linters:
  default: none
  enable:
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - gosec
    - govet
    - ineffassign
    - misspell
    - modernize
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usetesting
  settings:
    forbidigo:
      analyze-types: true
      forbid:
        # Adapters measure deadlines with package time. The date comes from package clock alone.
        - pattern: ^time\.Time\.Unix
          msg: the wall clock may jump; read the date from a clock.Clock
    govet:
      enable: [nilness, unusedwrite]
    modernize:
      disable: [embedlit] # a literal may name its embedded struct
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: errorf
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    # Which package may import which is held by internal/test/repo, for tests as for people.
    depguard:
      rules:
        everywhere:
          list-mode: lax
          deny:
            - {pkg: math/rand$, desc: "use math/rand/v2"}
            - {pkg: github.com/hashicorp/raft-boltdb$, desc: "use raft-boltdb/v2"}
  exclusions:
    generated: strict
    rules:
      - {linters: [forbidigo], path: _test\.go}
      # Each path-except is a plain list of paths: internal/test/repo checks that they exist.
      - linters: [forbidigo]
        path-except: "^(cluster/|node/|policystore/|internal/adapt/|internal/limiter/|internal/rollout/|\
          internal/storage/localcopy/|internal/storage/snapshot/)"
      # gosec runs on the packages of security, and on the files of other packages that handle keys.
      - linters: [gosec]
        path-except: "^(internal/security/|node/internal/subsystem/security/|internal/api/authapi/|internal/test/certstest/|\
          internal/cli/auditcmd/|internal/cli/authcmd/|internal/cli/certcmd/|internal/cli/nodes/security.go|\
          internal/dashboard/cookie.go|internal/dashboard/login.go|internal/dashboard/principals.go|\
          cluster/gossip/seal.go|node/local/tls.go|policystore/datadir/datakey.go|policystore/raftdisk/sealed.go)"
      # Tests make up secrets and numbers, and read and write their own temporary files.
      - {linters: [gosec], path: _test\.go, text: "^G(101|115|301|302|304|306|703):"}
      # The reference of revive's exported rule wants words beside each constant of a
      # block that says it once for all.
      - {linters: [revive], text: "should have comment .*or a comment on this block"}
      # A test's double need not say what its methods are for.
      - {linters: [revive], path: _test\.go, text: "^exported: "}

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
