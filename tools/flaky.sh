#!/usr/bin/env bash
# Finds tests that fail only at times. It compiles the tests of some packages once, and repeats them in shuffled order,
# with new seeds, and on 1, 2 and 8 threads in turn. It runs more of them at once than there are processors, so each has
# busy neighbours. At its end, or on Ctrl-C, it prints each test's failures with their logs.
#
#   tools/flaky.sh ./node ./bucket/...
#
# A package that starts nodes runs NODE_RUNS (30) times, and any other one RUNS (5) times. RUN and SKIP select tests,
# and TAGS has the build tags.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
go=${GO:-go} node_runs=${NODE_RUNS:-30} other_runs=${RUNS:-5}
if ! [[ $node_runs,$other_runs =~ ^(0|[1-9][0-9]*),(0|[1-9][0-9]*)$ ]]; then
	echo "flaky.sh: NODE_RUNS is $node_runs and RUNS is $other_runs: give whole numbers without leading zeros" >&2
	exit 2
fi
mkdir -p dist/flaky
logs=$(mktemp -d "$PWD/dist/flaky/run.XXXXXX")
failures=$logs/failures.tsv # a test and its log in each line
touch "$logs/finished"     # a line for each run
running=""                 # the process group of the runs

report() {
	local code=$? finished
	if [[ -n $running ]]; then kill -- "-$running" 2>/dev/null || true; fi
	finished=$(($(wc -l <"$logs/finished")))
	rm -rf "$logs/tests"
	if [[ ! -s $failures ]]; then
		rm -rf "$logs"
		echo "no failure in $finished runs of packages"
		exit "$code"
	fi
	echo "failures in $finished runs of packages:"
	awk -F '\t' '{ count[$1]++; logs[$1] = logs[$1] "\n    " $2 } END { for (t in count) print t ": " count[t] logs[t] }' "$failures"
	exit 1
}
trap report EXIT
trap 'exit 130' HUP INT TERM

# run_once runs the tests of a folder in a round, and keeps the log if they fail.
run_once() {
	local folder=$1 round=$2 seed=$3 threads=(1 2 8)
	local log=$logs/${folder//\//-}.$round.log cpu=${threads[round % 3]} tests test
	echo "the same cases: RAPID_SEED=$seed go test -tags='${TAGS:-}' ./$folder -count=1 -shuffle=$seed -cpu=$cpu" \
		"-run='${RUN:-}' -skip='${SKIP:-}'" >"$log"
	if (cd "$folder" && RAPID_SEED=$seed RAPID_NOFAILFILE=1 "$logs/tests/$folder.test" \
		-test.shuffle="$seed" -test.cpu="$cpu" -test.run="${RUN:-}" -test.skip="${SKIP:-}" -test.timeout=1h) >>"$log" 2>&1; then
		rm "$log"
	else
		tests=$(awk '/^--- FAIL: / { print $3 }' "$log" | sort -u)
		for test in ${tests:-TestMain}; do printf '%s %s\t%s\n' "$folder" "$test" "$log" | tee -a "$failures"; done
	fi
	echo "$folder" >>"$logs/finished"
}

folders=() runs=()
module=$("$go" list -m)
"$go" list -test -tags="${TAGS:-}" -f '{{.ImportPath}} {{.Deps}}' "${@:-./...}" >"$logs/packages"
while read -r package imports; do
	if [[ $package != *.test ]]; then continue; fi # only a test's binary has that suffix
	package=${package%.test}
	folders+=("${package#"$module"/}")
	# Tests start nodes and their parts in a bubble, or by nodetest, which imports that package.
	if [[ $imports == *internal/test/bubble* ]]; then runs+=("$node_runs"); else runs+=("$other_runs"); fi
done <"$logs/packages"
processors=$(getconf _NPROCESSORS_ONLN)
for folder in "${folders[@]}"; do echo "$folder"; done |
	xargs -r -P "$processors" -I FOLDER "$go" test -c -tags="${TAGS:-}" -vet=off -ldflags='-s -w' -o "$logs/tests/FOLDER.test" ./FOLDER

echo "each finished run adds a line to $logs/finished"
export logs failures
export -f run_once
for ((round = 1; round <= node_runs || round <= other_runs; round++)); do
	for i in "${!folders[@]}"; do
		if ((round <= runs[i])); then echo "${folders[i]} $round $((RANDOM * 32768 + RANDOM + 1))"; fi
	done
done >"$logs/planned"
set -m # the runs get a process group, so that report can end them all
xargs -r -n 3 -P $((processors + 1)) "$BASH" -c 'run_once "$@"' flaky.sh <"$logs/planned" &
running=$!
set +m
wait "$running"
