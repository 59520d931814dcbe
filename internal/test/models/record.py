"""Records a response of llama.cpp for each route, whole and streamed."""

from processes import CALLS, model_server, post
from replay import recording
from stage import get

with model_server() as address:
    recording("/v1/models", False).write_text(get(address, "/v1/models").text, "utf-8")
    for path, call in CALLS.items():
        for stream in (False,) if path == "/v1/embeddings" else (False, True):
            options = {"stream": True, "stream_options": {"include_usage": True}} if stream else {}
            status, body = post(address, "sk-ann", call | options, path)
            assert status == 200, body
            recording(path, stream).write_bytes(body)
