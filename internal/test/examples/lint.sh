#!/usr/bin/env bash
# Lints the Python and Node.js packages and examples, and checks their types. It needs Debian's flake8, mypy, eslint,
# node-typescript, python3-flask and python3-fastapi.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

types=$(sdk/node-types.sh)
export NODE_PATH=${NODE_PATH:-}:/usr/share/nodejs
flake8 --config examples/python/.flake8 examples/python sdk internal/test/{examples,compat}/testdata
mypy --strict --cache-dir dist/mypy examples/python
mypy --config-file sdk/python/pyproject.toml --python-executable /usr/bin/python3 --cache-dir dist/mypy sdk/python/src
eslint --format=unix --max-warnings=0 --ext .cjs --config examples/node/.eslintrc.json \
	examples/node sdk/test internal/test/{examples,compat}/testdata
tsc --allowJs --checkJs --strict --noEmit --skipLibCheck --target es2020 --module node16 --typeRoots "$types" --types node \
	examples/node/*.cjs
tsc --project sdk/node --noEmit --typeRoots "$types"
