#!/usr/bin/env bash
# Builds both packages, installs them beside the frameworks of sdk/install.sh, and tests them against bin/weir.
#
#   run.sh [ARGUMENTS OF PYTEST]
#   run.sh outgoing                measures workers that share the limits of a provider
#
# With RELEASE_TREE, it runs the tests and the READMEs' examples of the release whose source is in that folder.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
tools=$("$root/sdk/install.sh")
python=$tools/newest/bin/python
export PATH=$tools/newest/bin:$PATH
work=$(mktemp -d "$tools/run.XXXXXX") # Node.js finds the frameworks in a folder above
trap 'rm -rf "$work"' EXIT
cd "$root"
"${GO:-go}" build -o dist/sdk-test/goapp ./sdk/test/testdata/goapp
"${GO:-go}" build -o dist/sdk-test/goadapter ./sdk/test/testdata/goadapter
if [[ ${1:-} == outgoing ]]; then "${GO:-go}" build -o dist/sdk-test/goworker ./sdk/test/testdata/goworker; fi

# The packages are built from a clone of the working tree, so a file that git ignores cannot get into them.
mkdir "$work/origin"
git ls-files -z -co --exclude-standard sdk LICENSE | xargs -0 cp --parents -t "$work/origin"
export GIT_CONFIG_GLOBAL=/dev/null # the user's hooks and filters do not apply to the clone
git -C "$work/origin" init --quiet
git -C "$work/origin" add .
git -C "$work/origin" -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --quiet -m test
git clone --quiet "file://$work/origin" "$work/clone"
"$work/clone/sdk/build.sh" "$work/packages"

install() { uv pip install --quiet --python "$python" --target "$@"; }
install "$work/from-wheel" "$work"/packages/*.whl
install "$work/from-git" "git+file://$work/origin#subdirectory=sdk/python"
diff -r -x __pycache__ "$work"/from-{wheel,git}/weir_client

tests=${RELEASE_TREE:-$root}
cp -R "$tests/sdk/test" "$work/test"
cd "$work/test"
if [[ -n ${RELEASE_TREE:-} ]]; then # the step of docs/upgrading.md for checks that send no cost to a metered limit
	sed -i '/anchor: first_hit/s/{attribute: tokens}/{attribute: tokens, required: false}/' policies.yaml
	# That release's tests name programs that sdk/install.sh installs under other paths.
	sed -i -e 's,typescript7/,typescript/,' -e 's,oldest/bin/node,newest/bin/node,' ./*.py
	# They also assume that Django 5 comes with Ninja, which the oldest frameworks lack.
	sed -i 's/^    from ninja import /    pytest.importorskip("ninja")\n&/' test_django.py
fi
echo '{}' >package.json
npm install --silent --offline --no-audit --no-update-notifier "$work"/packages/*.tgz

export PATH=$root/bin:$root/dist/sdk-test:$PATH PYTHONPATH=$work/from-wheel
export CHECKOUT=$tests TOOLS=$tools PYTHONNOUSERSITE=1
unset "${!WEIR_@}"
if [[ ${1:-} == outgoing ]]; then "$python" outgoing.py; else "$python" -m pytest --quiet --tb=short "$@"; fi
