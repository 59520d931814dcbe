"""Nodes show only a hash of what the SDK takes from a credential."""

import asyncio
import uuid

import httpx
from stage import eventually, get
from starlette.responses import Response
from weir_client import AsyncClient, asgi


def test_nodes_show_no_credential_of_a_header(node):
    mark = uuid.uuid4().hex[:8]

    async def send_all():
        weir = AsyncClient(node, domain="site", timeout=10)
        for limiter in (
            asgi.Limiter(weir, "2/h", name=f"secret-{mark}", key=lambda scope: asgi.header(scope, "X-Api-Key")),
            asgi.Limiter(weir, attributes=lambda scope: {"user": asgi.header(scope, "Authorization")}),
            asgi.Limiter(weir, attributes=lambda scope: {"user": asgi.header(scope, "X-User")}),
        ):
            headers = {"X-Api-Key": f"sk{mark}", "Authorization": f"sk{mark}", "X-User": f"id{mark}"}
            async with httpx.AsyncClient(transport=httpx.ASGITransport(limiter(Response())), headers=headers) as web:
                assert [(await web.get("http://shop/two")).status_code for _ in range(3)] == [200, 200, 429]
        await weir.close()

    def violations():
        return get(node.removeprefix("http://"), "/v1/violations?limit=1000").text

    asyncio.run(send_all())
    eventually(lambda: [shown in violations() for shown in (f"secret-{mark}", '"user":"#', f"id{mark}")], [True] * 3)
    assert f"sk{mark}" not in violations()
