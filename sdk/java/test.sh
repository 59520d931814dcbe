#!/usr/bin/env bash
# Lints the Java client, and tests it against bin/weir: on Spring Boot 3.5 and 4, and by the cases of sdk/test.
#
#   test.sh WeirTest,CountTest    runs only those classes, without the linters
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
root=$(cd ../.. && pwd)
export PATH=$root/bin:$PATH
unset "${!WEIR_@}"

boot4=(-Dspring-boot.version=4.2.1 -Dmicrometer.version=1.18.1 -Dwebmvc-test=spring-boot-webmvc-test)
pytest_version=9.2.0

# shared_cases runs the conformance suite and the cases of the mode "local".
shared_cases() {
	local pytest=$root/dist/java/pytest-$pytest_version
	[[ -d $pytest ]] || python3 -m pip install --quiet --target "$pytest" "pytest==$pytest_version"
	local jdk # the tests have an empty home folder, in which the shim of a version manager finds no Java
	jdk=$(java -XshowSettings:properties -version 2>&1 | sed -n 's/^ *java.home = //p')
	export ADAPTER="'$jdk/bin/java' -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp '$PWD/target/classes:$PWD/target/test-classes' io.weir.client.Adapter"
	cd ../test
	PYTHONPATH=.:../python/src:$pytest python3 -s -m pytest --quiet --tb=short -p no:cacheprovider -p one_adapter \
		test_conformance.py test_answers.py test_names.py test_new_policies.py test_no_answer.py::test_cases
}

rm -rf target
if (($# > 0)); then exec ./maven.sh test "-Dtest=$1"; fi
./maven.sh -Plint spotless:check test-compile

# The shared cases mostly wait, so they run beside the others.
shared_cases >target/shared-cases.log 2>&1 &
shared=$!
code=0
# Only one Maven downloads at a time, so the run on Spring Boot 4 follows the one on 3.5.
./maven.sh surefire:test '-Dtest=!FaultsTest' && ./maven.sh surefire:test "${boot4[@]}" -DforkCount=2 || code=$?
wait "$shared" || code=$?
cat target/shared-cases.log
cat target/surefire-reports/*FaultsTest-output.txt 2>/dev/null || true
exit "$code"
