"""The Python service of BenchmarkDefaults. It asks the nodes in NODES, or else the Redis in REDIS."""

import os
import sys

import uvicorn
from redis.asyncio import Redis
from weir_client import AsyncClient, asgi

FIELDS = {"client_ip": "X-Forwarded-For", "client": "X-Client", "tier": "X-Tier"}


async def page(scope, receive, send, status=200):
    await send({"type": "http.response.start", "status": status, "headers": [(b"content-length", b"2")]})
    await send({"type": "http.response.body", "body": b"ok"})


def attributes(scope):
    return {name: value for name, field in FIELDS.items() if (value := asgi.header(scope, field))}


def by_weir(nodes):
    weir = AsyncClient([f"http://{node}" for node in nodes.split(",")], domain="bench")
    return asgi.Limiter(weir, attributes=attributes)(page)


def by_script(address, script):
    store = Redis.from_url(f"redis://{address}")

    async def limited(scope, receive, send):
        result = await store.evalsha(script, 1, attributes(scope)["client_ip"], 600000, 100)
        await page(scope, receive, send, 200 if result[0] else 429)

    return limited


app = by_weir(os.environ["NODES"]) if "NODES" in os.environ else by_script(os.environ["REDIS"], os.environ["SCRIPT"])
host, port = sys.argv[1].split(":")
uvicorn.run(app, host=host, port=int(port), interface="asgi3", lifespan="off", access_log=False, proxy_headers=False,
            timeout_keep_alive=600)
