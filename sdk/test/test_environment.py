"""The tests and their nodes take no settings from the user who runs them."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from weir_client import Client
from weir_client.testing import serve

USERS = "folder-of-the-user"


def test_a_process_inherits_no_settings() -> None:
    variables = subprocess.check_output(["env"], text=True).splitlines()
    assert [line.partition("=")[0] for line in variables if line.startswith("WEIR_") or USERS in line] == []


def test_the_suite_drops_the_users_settings(tmp_path: Path) -> None:
    names = ["HOME", "XDG_CONFIG_HOME", "WEIR_CONFIG", "OTEL_RESOURCE_ATTRIBUTES", "http_proxy", "GUNICORN_CMD_ARGS"]
    subprocess.run([sys.executable, "-m", "pytest", "--quiet", f"{__file__}::test_a_process_inherits_no_settings"],
                   env=os.environ | dict.fromkeys(names, str(tmp_path / USERS)), check=True)


def test_a_node_ignores_the_weir_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WEIR_CONFIG", "missing.yaml")
    with serve() as url, Client(url, domain="site", timeout=10) as weir:
        assert weir.limit("ann", "1/h").reason == "ok"
