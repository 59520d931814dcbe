"""The arithmetic of the mode "local" on a given clock. client/count_test.go explains and writes the steps."""

import json
import subprocess
from pathlib import Path

import pytest
from weir_client import LimitStatus
from weir_client._count import Count

TEXT = Path("count-steps.jsonl").read_text("utf-8")
STEPS = [json.loads(line) for line in TEXT.splitlines()]


def in_python() -> list[list[float]]:
    results = []
    for step in STEPS:
        op, at, given = step["op"], step["at"], step.get("given")
        if op == "new":
            count = Count()
        if op == "learn":
            count.learn(LimitStatus(**given), step["cost"], step["asked"], at)
        elif op == "take":
            count.take(step["cost"], at)
        else:
            count.renumber(given["algorithm"], given["limit"], given["window"])
        status = LimitStatus()
        count.describe(status, at)
        results.append([status.remaining, status.reset, count.retry_after(1, at), count.retry_after(3, at)])
    return results


def in_node() -> list[list[float]]:
    output = subprocess.check_output(["node", "testdata/count.cjs"], input=json.dumps(STEPS), text=True, timeout=60)
    return list(json.loads(output))


@pytest.mark.parametrize("language", ["python", "node"])
def test_counts_replay_the_shared_steps(language: str) -> None:
    results = in_python() if language == "python" else in_node()
    assert STEPS
    for step, got in zip(STEPS, results, strict=True):
        assert got == pytest.approx(step["want"], abs=1e-4), step


def test_node_memory():
    subprocess.run(["node", "memory.test.cjs"], check=True, timeout=300)


def test_node_parses_verdicts():
    subprocess.run(["node", "parse.test.cjs"], check=True, timeout=300)
