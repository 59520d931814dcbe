#!/usr/bin/env bash
# Compares the client with Bucket4j and Lettuce over Redis: run.sh [ROUNDS]. It needs bin/weir and redis-server.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."
libraries=$PWD/dist/java/bench
rm -rf "$libraries"
sdk/java/build.sh "$libraries"
sdk/java/maven.sh --quiet --file sdk/java/bench/pom.xml \
	org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies "-DoutputDirectory=$libraries"
javac -proc:none -cp "$libraries/*" -d "$libraries" sdk/java/bench/Bench.java
java -Dweir.binary=bin/weir -cp "$libraries:$libraries/*" Bench "${1:-5}"
