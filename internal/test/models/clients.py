"""The official clients for Python: clients.py FUNCTION URL KEY prints the result as JSON."""

import asyncio
import contextlib
import json
import sys
import time
from typing import Any

import anthropic
import httpx2
import mcp
import openai
from mcp.client.streamable_http import streamable_http_client

CHAT: dict[str, Any] = {"model": "smol", "max_tokens": 4, "messages": [{"role": "user", "content": "Hi"}]}


def use(url: str, key: str) -> int:
    """Calls every route, whole and streamed, and returns the tokens that the server has reported."""
    client, messages = openai.OpenAI(base_url=url + "/v1", api_key=key), anthropic.Anthropic(base_url=url, api_key=key)
    chat = CHAT | {"temperature": 0}
    completion: dict[str, Any] = {"model": "smol", "prompt": "One, two,", "max_tokens": 4}
    response: dict[str, Any] = {"model": "smol", "input": "Hi", "max_output_tokens": 4}
    assert client.models.list().data[0].id == "smol"
    whole = client.chat.completions.create(**chat)
    assert "".join(c.choices[0].delta.content or "" for c in client.chat.completions.create(**chat, stream=True))
    results = [
        whole, whole,  # the stream without usage has the same prompt and maximum
        list(client.chat.completions.create(**chat, stream=True, stream_options={"include_usage": True}))[-1],
        client.completions.create(**completion), list(client.completions.create(**completion, stream=True))[-1],
        client.responses.create(**response), list(client.responses.create(**response, stream=True))[-1].response,
        client.embeddings.create(model="smol", input="Hi there"),
    ]
    with messages.messages.stream(**CHAT) as stream:
        usages = [stream.get_final_message().usage, messages.messages.create(**CHAT).usage]
    return (sum(result.usage.total_tokens for result in results)
            + sum(u.input_tokens + u.cache_read_input_tokens + u.output_tokens for u in usages))


def fail(url: str, key: str) -> list[tuple[str, float]]:
    """Returns the error of each client, and the seconds until it came."""
    errors = []
    for route in (openai.OpenAI(base_url=url + "/v1", api_key=key).chat.completions,
                  anthropic.Anthropic(base_url=url, api_key=key).messages):
        began = time.monotonic()
        try:
            route.create(**CHAT)
        except (openai.RateLimitError, anthropic.RateLimitError) as error:
            errors.append((str(error), time.monotonic() - began))
    return errors


def time_out(url: str, key: str) -> int:
    """Makes a call whose response comes too late, and returns how often the client has sent it."""
    sent: list[httpx2.Request] = []
    http = httpx2.Client(event_hooks={"request": [sent.append]})
    client = openai.OpenAI(base_url=url + "/v1", api_key=key, timeout=1, http_client=http)
    with contextlib.suppress(openai.APITimeoutError):
        client.chat.completions.create(**CHAT | {"max_tokens": 4096}, extra_headers={"X-Pause": "60"})
    return len(sent)


def search(url: str, key: str) -> list[str]:
    """Returns the results of three large calls of a tool, and then the tool's name from the same session."""
    async def session() -> list[str]:
        results = []
        async with (httpx2.AsyncClient(headers={"Authorization": "Bearer " + key}, timeout=60) as http,
                    mcp.Client(streamable_http_client(url + "/mcp", http_client=http)) as client):
            for _ in range(3):
                results.append((await client.call_tool("search", {"words": "dams " * 100_000})).content[0].text)
            return [*results, (await client.list_tools()).tools[0].name]

    return asyncio.run(session())


if __name__ == "__main__":
    functions = {"use": use, "fail": fail, "time_out": time_out, "search": search}
    print(json.dumps(functions[sys.argv[1]](*sys.argv[2:])))
