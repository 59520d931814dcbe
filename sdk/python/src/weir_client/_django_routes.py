"""What Django's URL patterns say of a request."""

import functools
import inspect
from typing import Any

from django.conf import settings
from django.urls import LocalePrefixPattern, Resolver404, resolve
from django.utils import translation
from django.views import View

from ._gate import route_of


def route_name(request: Any, view: object) -> str:
    """Returns what a limit in code counts by, or "" in middleware, which runs before the URL is resolved."""
    match = request.resolver_match
    if match is None:
        return ""
    chain = tuple(match.tried[-1]) if getattr(match, "tried", None) else ()  # from the root to the matched pattern
    # Patterns with one name, as for the suffixes of Django REST framework, are one route.
    pattern = match.view_name if match.url_name else untranslated(chain) or match.route
    if len(chain) > 1 and route_of(match.func).startswith("ninja."):
        pattern += ninja_suffix(chain, request.method)
    return f"{route_of(match.func)} {pattern} {route_of(view)}"


@functools.lru_cache(maxsize=1024)
def untranslated(chain: tuple[Any, ...]) -> str:
    """Returns the route of a chain of patterns as the site's default language has it."""
    language = settings.LANGUAGE_CODE
    if any(isinstance(link.pattern, LocalePrefixPattern) and link.pattern.prefix_default_language for link in chain):
        language = supported(language)
    route = ""
    with translation.override(language):
        for link in chain:
            route += str(link.pattern).removeprefix("^") if route else str(link.pattern)
    return route


def supported(language: str) -> str:
    try:
        return translation.get_supported_language_variant(language)
    except LookupError:
        return language


@functools.lru_cache(maxsize=1024)
def ninja_suffix(chain: tuple[Any, ...], method: str) -> str:
    """Returns what sets an operation apart from earlier ones with its name.

    Ninja names a pattern after its function, and serves all methods of a path by the first pattern.
    """
    own = chain[-1]
    first = next(pattern for pattern in chain[-2].url_patterns if getattr(pattern, "name", None) == own.name)
    suffix = "" if first is own else f" {untranslated(chain)}"
    path_view = inspect.getclosurevars(own.callback).nonlocals.get("self")
    decorated = [one for one in getattr(path_view, "operations", ()) if hasattr(one.run, "__wrapped__")]
    return suffix + "".join(f" {one.methods[0]}" for one in decorated[1:] if method in one.methods)


def language_prefix(request: Any) -> str:
    """Returns the start of a path such as /de/login, or ""."""
    has_language = settings.USE_I18N and translation.get_language_from_path(request.path_info)
    return "/" + str(request.path_info).split("/")[1] if has_language else ""


def answers_preflight(request: Any) -> bool:
    """Reports whether a request goes to View.options, which runs no code of the application."""
    if request.method != "OPTIONS":
        return False
    try:
        match = request.resolver_match or resolve(request.path_info, getattr(request, "urlconf", None))
    except Resolver404:
        return False
    view_class = getattr(match.func, "view_class", None)
    return getattr(view_class, "options", None) is View.options
