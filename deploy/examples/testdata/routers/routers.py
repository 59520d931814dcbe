"""The application that routers_test.go describes. Each public function makes it in one framework."""

import os
from functools import partial
from typing import Any

from weir_client import AsyncClient, Client

LIMITER = os.environ["LIMITER"]
CLUSTER: dict[str, Any] = {"nodes": [os.environ["NODE_URL"]], "domain": "site", "timeout": 60}
ROUTES = [("GET", "/", "home"), ("GET", "/v1/orders", "orders"), ("GET", "/v1/orders/<path:rest>", "orders"),
          ("POST", "/login", "login"), ("GET", "/projects/<project>/export", "export")]

urlpatterns: list[Any] = []
django_limiter: Any = None


def _attributes(request: Any) -> dict[str, Any]:
    return {"api_key": request.headers.get("X-Api-Key")}


def _served(handler: str, request: Any, parameters: dict[str, str]) -> dict[str, str]:
    return {"X-Served": f"{handler}={request.headers.get('X-Api-Key', '').encode().hex()}",
            "X-Project": parameters.get("project", "").encode().hex()}


def fastapi() -> Any:
    from fastapi import Depends, FastAPI, Request, Response
    from weir_client import asgi
    from weir_client.fastapi import Limiter

    def view(name: str) -> Any:
        async def handle(request: Request) -> Response:
            return Response(headers=_served(name, request, request.path_params))
        return handle

    weir = AsyncClient(**CLUSTER)
    app = FastAPI(dependencies=[Depends(Limiter(weir, attributes=_attributes))] if LIMITER == "sdk" else [])
    if LIMITER == "asgi":
        app.add_middleware(asgi.Limiter(weir, attributes=lambda scope: {"api_key": asgi.header(scope, "X-Api-Key")}))
    for method, path, name in ROUTES:
        path = path.replace("<path:rest>", "{rest:path}").replace("<project>", "{project}")
        app.add_api_route(path, view(name), methods=[method])
    return app


def flask() -> Any:
    from flask import Flask, request
    from weir_client import wsgi
    from weir_client.flask import Limiter
    from weir_limit import Limit

    def of_environ(environ: dict[str, Any]) -> dict[str, Any]:
        return {"api_key": environ.get("HTTP_X_API_KEY")}

    app = Flask(__name__)
    for method, path, name in ROUTES:
        view = partial(lambda name, **parameters: ("", _served(name, request, parameters)), name)
        app.add_url_rule(path, path, view, methods=[method])
    if LIMITER == "wsgi":
        return wsgi.Limiter(Client(**CLUSTER), attributes=of_environ)(app)
    if LIMITER == "copied":
        return Limit(app, attributes=of_environ, **CLUSTER)
    if LIMITER == "sdk":
        Limiter(Client(**CLUSTER), attributes=_attributes).init_app(app)
    return app


def django() -> Any:
    from django import urls
    from django.conf import settings
    from django.core.asgi import get_asgi_application
    from django.http import HttpResponse
    from django.views import View
    from weir_client.django import Limiter

    def handle(view: Any, request: Any, **parameters: str) -> HttpResponse:
        return HttpResponse(headers=_served(type(view).__name__, request, parameters))

    global django_limiter
    settings.configure(SECRET_KEY="test", ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__,
                       MIDDLEWARE=[f"{__name__}.django_limiter"] if LIMITER else [])
    django_limiter = Limiter(Client(**CLUSTER), attributes=_attributes)
    for method, path, name in ROUTES:
        view: Any = type(name, (View,), {method.lower(): handle})
        urlpatterns.append(urls.path(path[1:], view.as_view()))
    return get_asgi_application()
