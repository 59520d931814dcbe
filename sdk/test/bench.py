"""Prints the median latency of a check beside that of a Redis INCR. They take turns, in rounds of 100 calls."""

import asyncio
import inspect
import statistics
import subprocess
import time

import redis
import redis.asyncio
from stage import free_address, running
from weir_client import AsyncClient, Client
from weir_client.testing import serve


async def compare(name, weir, counter, callers=1):
    calls = [lambda: weir.limit("ann", "1000000/s"), lambda: counter.incr("ann")]
    times = [[], []]
    for _ in range(60 if callers == 1 else 4):
        for call, own in zip(calls, times):
            for _ in range(100):
                began = time.perf_counter()
                result = call() if callers == 1 else asyncio.gather(*(call() for _ in range(callers)))
                result = await result if inspect.isawaitable(result) else result
                own.append(time.perf_counter() - began)
                assert result if callers == 1 else all(result)
    check, incr = (statistics.median(own) * 1e6 for own in times)
    print(f"{name}, {callers} at once: check {check:.0f} µs, INCR {incr:.0f} µs, ratio {check / incr:.2f}", flush=True)


async def main():
    host, port = free_address().split(":")
    command = ["redis-server", "--bind", host, "--port", port, "--save", ""]
    with running(command, stdout=subprocess.PIPE) as server, serve() as url:
        assert any(b"Ready to accept" in line for line in server.stdout)
        options = {"nodes": url, "domain": "bench", "fail_open": False}
        await compare("Python", Client(**options), redis.Redis(host, port))
        for callers in (1, 32):
            await compare("asyncio", AsyncClient(**options), redis.asyncio.Redis(host=host, port=port), callers)
        subprocess.run(["node", "bench.cjs", url, f"redis://{host}:{port}"], check=True)


asyncio.run(main())
