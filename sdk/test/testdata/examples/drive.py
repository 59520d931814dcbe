"""Runs an example that test_examples.py has put here: drive.py NAME"""

import importlib
import json
import sys
import types
import uuid


def fastapi(example):
    from fastapi.testclient import TestClient

    return lambda user: TestClient(example.app).get("/report", headers={"Authorization": user})


def flask(example):
    return lambda user: example.app.test_client().get("/report", headers={"Authorization": user})


def django(example):
    from django.conf import settings
    from django.test import RequestFactory

    settings.configure()
    return lambda user: example.report(signed_in(RequestFactory(), user))


def signed_in(requests, user):
    request = requests.get("/report")
    request.user = types.SimpleNamespace(pk=user)
    return request


if sys.argv[1] == "paced":
    from paced import anthropic, openai

    asked = {"model": "any", "messages": [{"role": "user", "content": "Hello"}], "max_tokens": 100}
    for create in (openai.chat.completions.create, anthropic.messages.create):
        assert create(**asked).usage
        list(create(**asked, stream=True))
else:
    get = globals()[sys.argv[1]](importlib.import_module(f"with_{sys.argv[1]}"))
    print(json.dumps([get(user).status_code for user in [uuid.uuid4().hex] * 6 + [uuid.uuid4().hex]]))
