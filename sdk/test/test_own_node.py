"""The cases of cases.json where the node runs in the process that limits: an embedded node, and that of weir proxy."""

import contextlib
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
import test_middleware
from servers import serving
from stage import eventually, free_address, get
from test_middleware import CELLS, user  # noqa: F401 (a fixture)
from weir_client import Client


def start_embedded(stack, folder, address, node):
    # An embedded node is stateless, so it refuses the ledger and balances. No case needs them.
    policies = re.sub(r"    meter: true\n|  - name: wallet\n(    .*\n)+", "", Path("policies.yaml").read_text("utf-8"))
    stack.enter_context(serving(["goapp", address], {"POLICIES": policies, "NODE_HTTP": node}))


def start_proxy(stack, folder, address, node):
    upstream, config = free_address(), folder / "weir.yaml"
    others = "".join(f"{name}_addr: {free_address()}\n" for name in ("grpc", "peer", "gossip"))
    config.write_text(f"data_dir: {folder}/data\nhttp_addr: {node}\n{others}")
    stack.enter_context(serving(["goapp", upstream], {"NODES": ""}))
    command = (f"weir proxy --listen {address} --upstream http://{upstream} --config {config} "
               "--policies ../policies.yaml --domain site --timeout 10s --no-answer closed --trusted-proxies loopback "
               "--attribute user=header:X-User --attribute tokens=header:X-Estimate "
               "--count-status 200,4xx --cost-field X-Cost --cost-field tokens=X-Tokens")
    stack.enter_context(serving(command.split(), {}))


@pytest.fixture(scope="module", params=[start_embedded, start_proxy], ids=["embedded", "proxy"])
def own_node(request, tmp_path_factory):
    address, node = free_address(), free_address()
    with contextlib.ExitStack() as stack:
        request.param(stack, tmp_path_factory.mktemp("own"), address, node)
        eventually(lambda: get(address, "/other").status, 200, patience=120)
        client = Client(f"http://{node}", domain="site", timeout=10, fail_open=False)
        yield SimpleNamespace(address=address, client=client)


@pytest.mark.parametrize("case", [case for case, app in CELLS if app == "go"])
def test_case_with_own_node(own_node, case, user):  # noqa: F811
    test_middleware.test_case(own_node, {"go": own_node.address}, "go", case, user)
