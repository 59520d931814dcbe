#!/usr/bin/env bash
# Builds weir-client-VERSION.jar, which has its POM inside, and the jar of its sources: build.sh OUT [VERSION]
set -euo pipefail
mkdir -p "${1:?give the folder for the jar}"
out=$(cd "$1" && pwd)
version=${2:-0.0.0}
version=${version#v}
cd "$(dirname "${BASH_SOURCE[0]}")"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/src"
cp -R src/main "$work/src"
cp ../../LICENSE "$work/src/main/resources/META-INF"
sed "s|<version>0.0.0</version>|<version>$version</version>|" pom.xml >"$work/pom.xml"
./maven.sh --quiet --file "$work/pom.xml" ${SOURCE_DATE_EPOCH:+"-Dproject.build.outputTimestamp=$SOURCE_DATE_EPOCH"} \
	resources:resources compiler:compile jar:jar source:jar-no-fork
cp "$work/target/weir-client-$version"{,-sources}.jar "$out"
