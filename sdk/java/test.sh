#!/usr/bin/env bash
# Lints the Java client, and tests it against bin/weir: on Spring Boot 3.5 with the JDK of the PATH, on Spring Boot 4
# with Java 25, and by the cases of sdk/test. JAVA25_HOME names the second JDK, if it is not in /usr/lib/jvm. With
# CI=true, micromamba installs it if it is missing.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
root=$(cd ../.. && pwd)
export PATH=$root/bin:$PATH
unset "${!WEIR_@}"

boot4=(-Dspring-boot.version=4.2.0 -Dmicrometer.version=1.18.0 -Dwebmvc-test=spring-boot-webmvc-test)
pytest_version=9.2.0
openjdk_version=25.0.2

java25=""
fetched=$root/dist/java/openjdk-$openjdk_version
for home in "${JAVA25_HOME:-}" /usr/lib/jvm/*-25-* "$fetched"; do
	if [[ -z $java25 && -n $home && -x $home/bin/java ]]; then java25=$home/bin/java; fi
done
if [[ -z $java25 && ${CI:-} == true ]]; then
	micromamba create --quiet --yes --prefix "$fetched" --channel conda-forge "openjdk=$openjdk_version"
	java25=$fetched/bin/java
elif [[ -z $java25 ]]; then
	echo "there is no Java 25: install it, and set JAVA25_HOME" >&2
fi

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

# Only one Maven downloads at a time, so this one follows the run on Spring Boot 3.5.
boot_4() {
	if [[ -z $java25 ]]; then
		echo "skipped: Spring Boot 4"
		./maven.sh --quiet surefire:test -Dtest=FaultsTest
		return
	fi
	./maven.sh surefire:test "${boot4[@]}" "-Djvm=$java25" -DforkCount=2
}

rm -rf target
./maven.sh -Plint spotless:check test-compile

# The shared cases mostly wait, so they run beside the others.
shared_cases >target/shared-cases.log 2>&1 &
shared=$!
code=0
./maven.sh surefire:test '-Dtest=!FaultsTest' && boot_4 || code=$?
wait "$shared" || code=$?
cat target/shared-cases.log
cat target/surefire-reports/*FaultsTest-output.txt 2>/dev/null || true
exit "$code"
