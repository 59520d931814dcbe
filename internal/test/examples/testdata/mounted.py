"""Mounts the middleware under the first segment of the path, and takes the attribute user from the query."""

import os
from collections.abc import Iterable
from urllib.parse import unquote
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment
from wsgiref.util import shift_path_info

from service import hello
from weir_limit import Limit

limited = Limit(hello, domain="site", nodes=[os.environ["WEIR_NODES"]], timeout=60,
                attributes=lambda environ: {"user": unquote(environ["QUERY_STRING"]) or None})


def mounted(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    shift_path_info(environ)
    if "HTTP_X_SCRIPT_NAME" in environ:  # wsgiref drops a client's field SCRIPT_NAME, which gunicorn passes on
        environ["HTTP_SCRIPT_NAME"] = environ["HTTP_X_SCRIPT_NAME"]
    environ["REMOTE_ADDR"] = environ.get("HTTP_X_ADDRESS", environ["REMOTE_ADDR"])
    return limited(environ, start_response)


with make_server("127.0.0.1", 0, mounted) as server:
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()
