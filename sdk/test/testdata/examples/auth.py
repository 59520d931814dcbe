"""The authentication that the README leaves to its reader."""

import fastapi
import flask


def current_user_id(authorization: str = fastapi.Header()) -> str:
    return authorization


def load_user() -> None:
    flask.g.user_id = flask.request.headers["Authorization"]
