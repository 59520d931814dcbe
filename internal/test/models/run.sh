#!/usr/bin/env bash
# Runs docs/models.md, docs/mcp.md and the official clients against bin/weir. It installs what it needs into dist/model-tools.
#
#   run.sh replay [ARGUMENTS OF PYTEST]   with recorded responses in place of a model
#   run.sh real [ARGUMENTS OF PYTEST]     with llama.cpp and SmolLM2-135M
#   run.sh record                         records those responses again
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
mode=${1:?give replay, real or record}
root=$(cd ../../.. && pwd)
sdk=$("$root/sdk/install.sh")
tools=$root/dist/model-tools
export PATH=$root/bin:$sdk/newest/bin:$PATH

wanted=$(cat pins/* "$sdk/installed" | cksum)
if [[ $(cat "$tools/installed" 2>/dev/null) != "$wanted" ]]; then
	rm -rf "$tools"
	mkdir -p "$tools/replay/bin"
	echo 'module tools' >"$tools/go.mod" # keeps the folder out of ./...
	cp pins/package{,-lock}.json "$tools"
	(cd "$tools" && npm ci --loglevel=error --ignore-scripts --no-audit --no-fund --no-update-notifier)
	uv pip install --quiet --no-deps --python "$sdk/newest/bin/python" --target "$tools/python" --requirement pins/mcp.txt
	uv pip install --quiet --no-deps --python "$sdk/newest/bin/python" --target "$tools/langchain" --requirement pins/langchain.txt
	echo "$wanted" >"$tools/installed"
fi

if [[ $mode == replay ]]; then
	ln -sf "$PWD/replay.py" "$tools/replay/bin/llama-server"
	PATH=$tools/replay/bin:$PATH
else
	if [[ ! -f $tools/smol.gguf ]]; then
		micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$tools/llama" 'llama.cpp=9222=cpu*'
		uv pip install --quiet --python "$sdk/newest/bin/python" --target "$tools/convert" --requirement pins/convert.txt
		PYTHONPATH=$tools/convert "$sdk/newest/bin/python" convert.py "$tools/smol.part"
		mv "$tools/smol.part" "$tools/smol.gguf"
	fi
	PATH=$tools/llama/bin:$PATH
fi

unset "${!WEIR_@}" "${!OPENAI_@}" "${!ANTHROPIC_@}" PYTHONDONTWRITEBYTECODE
export PYTHONPYCACHEPREFIX=$tools/bytecode # the clients take seconds to compile
export PYTHONPATH=$tools/python:$root/sdk/test NODE_PATH=$tools/node_modules:$sdk/node_modules PYTHONNOUSERSITE=1
export XDG_STATE_HOME=$tools/state XDG_CACHE_HOME=$tools/cache # proxies and clients save their rules there
rm -rf "$XDG_STATE_HOME" "$XDG_CACHE_HOME"
export LLAMA_ARG_THREADS=1 # more are far slower on a busy machine
if [[ $mode == record ]]; then python record.py; else python -m pytest --quiet --tb=short -p no:cacheprovider "${@:2}"; fi
