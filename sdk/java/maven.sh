#!/usr/bin/env bash
# Runs Maven with the given arguments. It keeps its downloads in dist/, and spends little time in the JIT compiler.
set -euo pipefail
if ! command -v mvn >/dev/null; then
	echo "sdk/java: install Maven 3.10 or later, and a JDK 25 or later" >&2
	exit 2
fi
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}"
exec mvn --batch-mode --no-transfer-progress -Dstyle.color=never "-Dmaven.repo.local=$root/dist/java/repository" "$@"
