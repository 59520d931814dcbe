# Linters of weir: few, and each one meant. Run: make lint
version: "2"

run:
  timeout: 15m
  build-tags: [slow]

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
    # A pure package takes the time as an argument.
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          msg: this package is pure (internal/test/repo/packages.txt); take the time as an argument
        # Adapters measure deadlines with package time. The date comes from package clock alone.
        - pattern: ^time\.Time\.Unix
          msg: the wall clock may jump; read the date from a clock.Clock
    govet:
      enable: [nilness, unusedwrite]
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
      # The pure packages; internal/test/repo compares the list with packages.txt.
      - linters: [forbidigo]
        text: this package is pure
        path-except: ^(accesslog|adapt/loop|bounds|bucket|bucket/limit|bucket/overlay|chaos/oracle|chaos/sim|chaos/trace|charge|cluster/core|cluster/core/event|cluster/exchange|cluster/founding|cluster/heal|cluster/lead|cluster/lease|cluster/nodeinfo|cluster/note|cluster/reach|cluster/rights|cluster/route|cluster/rows|cluster/skew|cluster/wire|envoyattr|httpattr|httpverdict|internal/region/exchange|internal/security/audit/chain|internal/security/auth|internal/attack/detect|internal/attack/rules|internal/test/attacklog|internal/file/filetext|internal/base/format|internal/base/lineage|internal/base/loopback|internal/source/listedit|internal/base/minheap|internal/attribute/needs|internal/base/quorum|internal/storage/recall|internal/attribute/reserved|internal/attack/respond|internal/file/strictjson|internal/attribute/useragent|internal/frontend/ui/chart|internal/watch/label|internal/watch/sketch|internal/frontend/render|internal/file/yamlfile|policy|policy/canon|policy/cases|policy/document|policy/fromenvoy|policy/pattern|policy/records|policy/schedule|policy/strictyaml|policy/when|policystore/boltfile|policystore/history|policystore/state|printable|request|ring|rollout/compare|simulate|snapshot/chunk)/[^/]+$
      - linters: [forbidigo]
        text: the wall clock may jump
        path-except: ^(adapt|cluster|internal/storage/localcopy|internal/subsystem|limiter|node|policystore|rollout|snapshot)/
      # gosec runs on the packages of security, and on the files of other packages that handle keys.
      - linters: [gosec]
        path-except: ^(internal/(security|subsystem/security|frontend/authapi|test/certstest)/|cmd/weir/internal/(audit|auth|cert)cmd/|(cluster/gossip/seal|cmd/weir/internal/nodes/security|internal/frontend/ui/(cookie|login|principals)|node/local/tls|policystore/datadir/datakey|policystore/raftdisk/sealed)\.go$)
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
