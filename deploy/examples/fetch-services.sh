#!/usr/bin/env bash
# Puts Gitea, SeaweedFS, etcd and their clients into dist/services, for the test of docs/sidecar.md. It needs micromamba.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
programs=(gitea=1.25.5 git=2.56.0 seaweedfs=4.18 etcd=3.4.16 python=3.15 pip)
libraries=(boto3==1.45.15 botocore==1.45.15 jmespath==1.1.0 python-dateutil==4.0.0 s3transfer==0.19.6 six==1.17.0 tzdata==2026.6 urllib3==2.8.1)

dir=$PWD/dist/services
versions="${programs[*]} ${libraries[*]}"
if [[ -f $dir/versions && $(<"$dir/versions") == "$versions" ]]; then exit; fi
if ! command -v micromamba >/dev/null; then
	echo "micromamba is not installed, so the test of docs/sidecar.md skips, or fails with CI=true"
	exit
fi

rm -rf "$dir"
micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$dir" "${programs[@]}"
echo 'module services' >"$dir/go.mod" # keeps the folder out of ./...
"$dir/bin/python" -m pip install --quiet --root-user-action=ignore --no-deps --only-binary :all: "${libraries[@]}"
echo "$versions" | tee "$dir/versions"
