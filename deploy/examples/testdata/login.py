"""Django's login form, on the port of the first argument. It prints the account of each password that it checks."""

import sys
from wsgiref.simple_server import make_server

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path


class Backend:
    def authenticate(self, request: HttpRequest, username: str, password: str) -> None:
        print("tried", username, flush=True)


def login(request: HttpRequest) -> HttpResponse:
    from django.contrib.auth.forms import AuthenticationForm  # It needs the settings.

    return HttpResponse(str(AuthenticationForm(request, request.POST).is_valid()))


urlpatterns = [path("login", login)]
settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    AUTHENTICATION_BACKENDS=["__main__.Backend"],
)
make_server("127.0.0.1", int(sys.argv[1]), get_wsgi_application()).serve_forever()
