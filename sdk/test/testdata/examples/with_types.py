"""This passes mypy --strict only if the limiters keep the types of what they are given."""

from typing import assert_type

from django.http import HttpRequest, HttpResponse
from flask import Blueprint
from weir_client import django, flask
from weir_client.testing import UnlimitedClient

flask.Limiter(UnlimitedClient()).init_app(Blueprint("api", __name__))


@flask.Limiter(UnlimitedClient(), "5/m")
def page(number: int) -> str:
    return str(number)


@django.Limiter(UnlimitedClient(), "5/m")
def view(request: HttpRequest) -> HttpResponse:
    return HttpResponse(str(django.admission_of(request).verdict.remaining))


assert_type(page(1), str)
assert_type(view(HttpRequest()), HttpResponse)
