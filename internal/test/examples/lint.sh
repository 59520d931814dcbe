#!/usr/bin/env bash
# Lints the Python and Node.js packages and examples, and checks their types, with the tools of sdk/install.sh.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

tools=$(sdk/install.sh)
export PATH=$tools/newest/bin:$PATH
modules=$tools/node_modules
flake8 --config examples/python/.flake8 examples/python sdk deploy/release internal/test/models internal/test/{examples,compat,cost}/testdata deploy/examples/testdata/routers
mypy --strict --cache-dir dist/mypy examples/python deploy/release/pack.py
mypy --config-file sdk/python/pyproject.toml --cache-dir dist/mypy sdk/python/src
NODE_PATH=$modules "$modules/.bin/eslint" --max-warnings=0 --config internal/test/examples/eslint.config.cjs \
	examples/node sdk/test internal/test/models internal/test/{examples,compat,cost}/testdata deploy/examples/testdata/routers
tsc() { "$modules/typescript/bin/tsc" --noEmit --typeRoots "$modules/@types" "$@"; }
tsc --allowJs --checkJs --strict --skipLibCheck --target es2025 --module nodenext --types node examples/node/*.cjs
tsc --project sdk/node
