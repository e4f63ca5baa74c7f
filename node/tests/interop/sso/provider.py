"""django-oauth-toolkit as a provider of OpenID Connect on loopback: provider.py PORT REDIRECT_URI SECRET DIR

The toolkit does the protocol: it checks the client, the redirect URI and PKCE, accepts each code once, and signs tokens.
This file adds a sign-in page without passwords, and `POST /plan`, which node/testing/testbed/src/oidc.rs describes.
"""

import collections
import json
import os
import socketserver
import sys
from wsgiref import simple_server

import django
from django.conf import settings
from jwcrypto import jwk, jwt
from jwcrypto.common import base64url_decode, base64url_encode

port, redirect_uri, secret, directory = sys.argv[1:]
plan, requests = {}, collections.Counter()


def new_key():
    return jwk.JWK.generate(kty="RSA", size=2048)


def pem(key):
    return key.export_to_pem(private_key=True, password=None).decode()


key, foreign_key = new_key(), new_key()
apps = ["django.contrib.auth", "django.contrib.contenttypes", "oauth2_provider"]
settings.configure(
    SECRET_KEY="only for tests",
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=apps,
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": os.path.join(directory, "provider.db"),
            "OPTIONS": {"init_command": "PRAGMA synchronous=OFF"},
        }
    },
    # Creating the tables directly is faster.
    MIGRATION_MODULES={app.split(".")[-1]: None for app in apps},
    MIDDLEWARE=[
        f"{__name__}.follow_plan",
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    SESSION_ENGINE="django.contrib.sessions.backends.signed_cookies",
    LOGIN_URL="/login",
    OAUTH2_PROVIDER={
        "OIDC_ENABLED": True,
        "OIDC_RSA_PRIVATE_KEY": pem(key),
        # With a slash at the end, as some providers have it.
        "OIDC_ISS_ENDPOINT": f"http://localhost:{port}/o/",
        "OAUTH2_VALIDATOR_CLASS": f"{__name__}.Validator",
        "PKCE_REQUIRED": True,
        "SCOPES": {scope: scope for scope in ["openid", "email", "profile"]},
    },
)
django.setup()

# These need the settings.
from django.contrib import auth
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, HttpResponseRedirect, JsonResponse
from django.urls import include, path
from django.utils.html import escape
from oauth2_provider.models import Application
from oauth2_provider.oauth2_validators import OAuth2Validator
from oauth2_provider.settings import oauth2_settings


class Validator(OAuth2Validator):
    oidc_claim_scope = None

    def get_additional_claims(self, request):
        return plan.get("claims", {})

    def get_userinfo_claims(self, request):
        return super().get_userinfo_claims(request) | plan.get("userinfo", {})


def tampered(token):
    header, claims = (json.loads(base64url_decode(part)) for part in token.split(".")[:2])
    claims |= plan.get("token", {})
    signer = key
    match plan.get("signature"):
        case "none":
            return ".".join(base64url_encode(json.dumps(part)) for part in [header | {"alg": "none"}, claims]) + "."
        case "foreign":
            signer = foreign_key
        case "secret":
            header["alg"], signer = "HS256", jwk.JWK(kty="oct", k=base64url_encode(secret))
    token = jwt.JWT(header=header, claims=claims)
    token.make_signed_token(signer)
    return token.serialize()


def follow_plan(get_response):
    def respond(request):
        if request.path == "/plan":
            return get_response(request)
        requests[request.path] += 1
        if plan.get("down"):
            return HttpResponse(status=503)
        is_exchange = request.path == "/o/token/"
        if is_exchange and ("client_secret" in request.POST) != plan.get("only_post", False):
            return JsonResponse({"error": "invalid_client"}, status=401)
        response = get_response(request)
        if request.path.endswith("/openid-configuration") and plan.get("only_post"):
            methods = {"token_endpoint_auth_methods_supported": ["client_secret_post"]}
            return JsonResponse(json.loads(response.content) | methods)
        if is_exchange and response.status_code == 200 and plan.keys() & {"token", "signature"}:
            tokens = json.loads(response.content)
            return JsonResponse(tokens | {"id_token": tampered(tokens["id_token"])})
        return response

    return respond


def set_plan(request):
    global plan, key
    plan = json.loads(request.body)
    if plan.get("rotate"):
        key = new_key()
        oauth2_settings.OIDC_RSA_PRIVATE_KEY = pem(key)
    counted = dict(requests)
    requests.clear()
    return JsonResponse(counted)


def login(request):
    if "account" not in request.GET:
        return HttpResponse(
            '<!doctype html><title>Provider</title><link rel="icon" href="data:,"><form>'
            '<label for="account">Account</label><input id="account" name="account">'
            f'<input type="hidden" name="next" value="{escape(request.GET.get("next", ""))}">'
            "<button>Continue</button></form>"
        )
    auth.login(request, auth.get_user_model().objects.get_or_create(username=request.GET["account"])[0])
    return HttpResponseRedirect(request.GET["next"])


urlpatterns = [path("o/", include("oauth2_provider.urls")), path("plan", set_plan), path("login", login)]


class Server(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    """Browsers open connections that they don't use, so each needs its own thread."""

    daemon_threads = True


class Handler(simple_server.WSGIRequestHandler):
    def log_message(self, *_):
        pass


call_command("migrate", run_syncdb=True, verbosity=0)
Application.objects.create(
    name="Stint",
    client_id="stint",
    client_secret=secret,
    hash_client_secret=False,
    client_type=Application.CLIENT_CONFIDENTIAL,
    authorization_grant_type=Application.GRANT_AUTHORIZATION_CODE,
    redirect_uris=redirect_uri,
    algorithm=Application.RS256_ALGORITHM,
    skip_authorization=True,
)
simple_server.make_server("127.0.0.1", int(port), get_wsgi_application(), Server, Handler).serve_forever()
