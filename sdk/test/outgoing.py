"""A provider's API with limits, and workers in three languages that share it: make bench NAME=outgoing."""

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

from stage import running, three_nodes

CALLS, TOKENS = 50, 1500  # a second; the provider admits the calls of a second, and the tokens of a minute, at once
JITTER = 0.05  # seconds within which the order of two calls is not known


def recipe(language):
    """Returns the first block of code in a language of docs/outgoing.md."""
    page = Path(os.environ["CHECKOUT"], "docs/outgoing.md").read_text()
    return re.search(f"(?s)```{language}\n(.*?)```", page)[1]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        call = SimpleNamespace(**json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        retry_after = self.server.admit(call)
        self.send_response_only(429 if retry_after else 200)
        self.send_header("Retry-After", f"{retry_after:.3f}")
        self.send_header("Content-Length", "0")
        self.end_headers()


class Provider(ThreadingHTTPServer):
    """Enforces both limits as token buckets. From call number closes_at on, it refuses all for closed_for s."""

    request_queue_size = 128

    def __init__(self, closes_at=0, closed_for=0):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.lock, self.log = f"http://127.0.0.1:{self.server_port}", threading.Lock(), []
        self.calls, self.tokens, self.filled = CALLS, 60 * TOKENS, time.time()
        self.closes_at, self.closed_for, self.opens = closes_at, closed_for, 0

    def admit(self, call):
        """Returns 0, or the seconds after which the call may come again."""
        with self.lock:
            call.at = time.time()
            self.log.append(call)
            if len(self.log) == self.closes_at:
                self.opens = call.at + self.closed_for
            passed, self.filled = call.at - self.filled, call.at
            self.calls = min(self.calls + passed * CALLS, CALLS)
            self.tokens = min(self.tokens + passed * TOKENS, 60 * TOKENS)
            wait = max(self.opens - call.at, (1 - self.calls) / CALLS, (call.tokens - self.tokens) / TOKENS, 0)
            call.refused = wait > 0
            if not call.refused:
                self.calls, self.tokens = self.calls - 1, self.tokens - call.tokens
            return wait

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # workers are killed at the end
            super().handle_error(request, client_address)


@contextlib.contextmanager
def provider(**options):
    with Provider(**options) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.shutdown()


def play(cluster, sizes, seconds, **options):
    """Runs twenty workers in six processes, and returns the provider's log."""
    programs = [([sys.executable, "testdata/worker.py"], cluster.urls), (["node", "testdata/worker.cjs"], cluster.urls),
                (["goworker"], cluster.grpc)]
    key = os.urandom(8).hex()
    with provider(**options) as server, contextlib.ExitStack() as stack:
        processes = []
        for i, workers in enumerate([4, 4, 3, 3, 3, 3]):
            command, nodes = programs[i % 3]
            job = {"nodes": nodes, "api": server.url, "key": key, "workers": workers, "sizes": sizes}
            processes.append(stack.enter_context(running([*command, json.dumps(job)])))
        time.sleep(seconds)
        if any(process.poll() is not None for process in processes):
            sys.exit("a worker has failed")
        return list(server.log)


def report_budget(name, log):
    steady = [call for call in log if call.at > log[0].at + 20 and not call.refused]  # the burst is spent by then
    seconds = steady[-1].at - steady[0].at
    calls, tokens = (len(steady) - 1) / seconds / CALLS, sum(call.tokens for call in steady[1:]) / seconds / TOKENS
    overtaken = [round(call.asked - log[0].at, 2) for i, call in enumerate(log)
                 if any(other.asked > call.asked + JITTER and other.at < call.at - JITTER for other in log[:i][-100:])]
    largest = max(call.tokens for call in log)
    print(f"{name}: {len(log)} calls, {sum(call.refused for call in log)} refused; "
          f"{len(overtaken)} overtaken, which had asked at the seconds {overtaken}; "
          f"{calls:.1%} of the calls and {tokens:.1%} of the tokens used; "
          f"{sum(call.tokens == largest for call in steady)} calls of {largest} tokens after the burst")


def report_pause(log, seconds):
    first = next(call for call in log if call.refused)
    during = [call.at - first.at for call in log if first.at < call.at < first.at + seconds]
    resumed = next(call.at - first.at for call in log if call.at >= first.at + seconds)
    print(f"a pause of {seconds} s: {len(during)} further calls arrived within {max(during, default=0):.3f} s "
          f"of the first 429; calls went on after {resumed:.3f} s")


def main():
    with tempfile.TemporaryDirectory() as folder:
        folders = SimpleNamespace(mktemp=lambda _: tempfile.mkdtemp(dir=folder))
        Path(folder, "policies.yaml").write_text(recipe("yaml"))
        with three_nodes(folders, "--log-level=error") as cluster:
            subprocess.run(["weir", "policy", "apply", "--yes", "--addr", cluster.grpc, f"{folder}/policies.yaml"],
                           check=True, stdout=subprocess.DEVNULL)
            time.sleep(1)  # so that all nodes have it
            report_budget("large calls", play(cluster, [10, 10, 20, 20, 50, 50, 100, 200, 500, 2000], 80))
            report_budget("small calls", play(cluster, [1, 2, 5, 5, 10, 10, 20, 100], 50))
            for _ in range(3):
                report_pause(play(cluster, [1, 5, 100], 12, closes_at=150, closed_for=3), 3)


if __name__ == "__main__":
    main()
