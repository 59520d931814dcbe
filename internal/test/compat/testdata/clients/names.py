"""Prints what programs can use of the Python package in a folder. clients_test.go describes the lines."""

import importlib
import inspect
import pkgutil
import re
import sys
from inspect import Parameter
from pathlib import Path

PACKAGE = "weir_client"
PROTOCOLS = {"__call__", "__bool__", "__iter__", "__enter__", "__exit__", "__aenter__", "__aexit__"}
# The limiters inherit from this private class. Its constructor has their options, and its other members are plumbing.
PLUMBING = "Gate"
# Only the package makes these, because their constructors take its private classes.
HANDED_OUT = {"Admission", "Reservation", "AsyncReservation"}


def own(thing):
    return getattr(thing, "__module__", "").partition(".")[0] == PACKAGE


def describe_call(path, function):
    parameters = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    for position, p in enumerate(parameters, 1):
        if p.kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
            continue
        if p.kind != Parameter.POSITIONAL_ONLY:
            print(f"name {path}({p.name})")
        if p.kind != Parameter.KEYWORD_ONLY:
            print(f"position {path}({p.name}) {position}")
        if p.default is Parameter.empty:
            print(f"requires {path} {p.name}")
        elif isinstance(p.default, (bool, int, float, str)):
            print(f"default {path}({p.name}) {p.default!r}")


def describe_class(path, cls, exported):
    for base in cls.__mro__[1:]:
        if base in exported or (base.__module__ == "builtins" and base is not object):
            print(f"base {path} {base.__name__}")
    bases = [base for base in cls.__mro__ if own(base)]
    has_constructor = any("__init__" in vars(base) or "__new__" in vars(base) for base in bases)
    if has_constructor and cls.__name__ not in HANDED_OUT:
        describe_call(path, cls)
    for base in bases:
        if base.__name__ == PLUMBING:
            continue
        assigned = re.findall(r"\bself\.(\w+)(?=[\w., ]*(?::[^=\n]+)? = )", inspect.getsource(base))
        for name in {*vars(base), *inspect.get_annotations(base), *assigned}:
            plumbing = any(other.__name__ == PLUMBING and name in vars(other) for other in bases)
            if name in PROTOCOLS or not (name.startswith("_") or plumbing):
                describe(f"{path}.{name}", getattr(cls, name, None), exported)


def describe(path, thing, exported):
    print(f"name {path}")
    if inspect.isclass(thing) and own(thing):
        describe_class(path, thing, exported)
    elif inspect.isfunction(thing) or inspect.ismethod(thing):
        plain = inspect.unwrap(thing)
        awaited = inspect.iscoroutinefunction(plain) or inspect.isasyncgenfunction(plain)
        print(f"{'async' if awaited else 'blocking'} {path}")
        describe_call(path, thing)


def public_names(module):
    if hasattr(module, "__all__"):
        return module.__all__
    return [name for name, thing in vars(module).items()
            if not name.startswith("_") and getattr(thing, "__module__", "") == module.__name__]


def main(folder):
    sys.path.insert(0, str(Path(folder, "src")))
    package = importlib.import_module(PACKAGE)
    exported = [getattr(package, name) for name in package.__all__]
    submodules = [m.name for m in pkgutil.iter_modules(package.__path__) if not m.name.startswith("_")]
    for module in [package, *(importlib.import_module(f"{PACKAGE}.{name}") for name in submodules)]:
        print(f"name {module.__name__}")
        for name in public_names(module):
            describe(f"{module.__name__}.{name}", getattr(module, name), exported)


main(sys.argv[1])
