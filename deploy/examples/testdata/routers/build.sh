#!/usr/bin/env bash
# Compiles the SDK for Node.js, the SDK for Java and the Spring application into dist/routers.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../../../.."
tools=$(sdk/install.sh)
out=$PWD/dist/routers
mkdir -p "$out"

"$tools/newest/bin/node" "$tools/node_modules/typescript/bin/tsc" --project sdk/node \
	--typeRoots "$tools/node_modules/@types" --outDir "$out/weir-client"

cd sdk/java
./maven.sh --quiet compile org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath \
	-DincludeScope=compile "-Dmdep.outputFile=$out/jars"
# Spring Security would refuse most spellings before they reach the router.
jars=$(tr : '\n' <"$out/jars" | grep -v -- -security- | paste -sd :)
echo "-cp \"$out:$PWD/target/classes:$jars\"" >"$out/java-options"
javac "@$out/java-options" -proc:none -d "$out" "$here/Routers.java"
