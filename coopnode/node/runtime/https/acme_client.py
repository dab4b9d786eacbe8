"""Requests to an ACME certificate authority (RFC 8555), with HTTP-01 challenges.

All functions block, and turn every failure into a `CertificateError` that says what to do. Importing this module
requires the `https` extra.
"""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager, suppress
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from textwrap import shorten

import requests
from acme import challenges, client, crypto_util, errors, messages
from josepy.jwa import ES256
from josepy.jwk import JWK, JWKEC

from coopnode import __version__
from coopnode.common.config import NodeConfig
from coopnode.common.environment import Environment
from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import parse_ip
from coopnode.node.runtime.https.models import CertificateError
from coopnode.node.runtime.https.store import generate_private_key

REQUEST_TIMEOUT_S = 30
DEFAULT_RATE_LIMIT_WAIT_MS = 3_600_000
"""The wait after a rate limit error without Retry-After."""
IP_ADDRESS_PROFILE = "shortlived"
"""The only profile under which Let's Encrypt certifies IP addresses (draft-ietf-acme-profiles)."""
MAX_DETAIL_LENGTH = 300


def fetch_terms_url(directory_url: str, env: Environment) -> str:
    """Return the URL of the authority's terms of service, or "" if it has none. Raises CertificateError."""
    with _connect(directory_url, None, env) as authority:
        return _get_terms_url(authority.directory)


def request_certificate(
    config: NodeConfig, host: str, account_key: bytes, key_authorizations: MutableMapping[str, str], env: Environment
) -> bytes:
    """Obtain a certificate for a domain name or IP address (RFC 8738). Returns a new key and its chain as PEM.

    While this runs, `key_authorizations` maps each challenge token to the response that port 80 must give.

    Raises:
        CertificateError: No certificate was issued.
    """
    key = generate_private_key()
    ip = parse_ip(host)
    csr = crypto_util.make_csr(key, [host]) if ip is None else crypto_util.make_csr(key, ipaddrs=[ip])
    jwk = JWKEC.load(account_key)
    with _connect(config.acme_directory_url, jwk, env) as authority:
        _log_in(authority, config.acme_accepted_terms)
        try:
            order = authority.new_order(csr, select_profile(authority.directory, host))
            for challenge in _get_pending_challenges(order):
                response, key_authorization = challenge.chall.response_and_validation(jwk)
                key_authorizations[challenge.chall.encode("token")] = key_authorization
                authority.answer_challenge(challenge, response)
            chain: str = authority.poll_and_finalize(order).fullchain_pem
        except errors.ValidationError as error:
            raise CertificateError(_describe_failed_challenge(error, host)) from error
        except messages.Error as error:
            if error.code not in ("rejectedIdentifier", "unsupportedIdentifier"):
                raise
            raise CertificateError(
                "The certificate authority does not issue certificates for {host}: {detail:sentence} Use a public "
                "domain name: `coopnode https enable shop.example`.",
                host=host,
                detail=_get_detail(error),
            ) from error
        finally:
            key_authorizations.clear()
    return key + chain.encode()


def select_profile(directory: messages.Directory, host: str) -> str | None:
    """Return the certificate profile to request for `host`, or None for the authority's default."""
    is_offered = IP_ADDRESS_PROFILE in (directory.meta.profiles or ())
    return IP_ADDRESS_PROFILE if is_offered and parse_ip(host) is not None else None


@contextmanager
def _connect(directory_url: str, account_key: JWK | None, env: Environment) -> Iterator[client.ClientV2]:
    """Yield a client for the authority, and translate the errors that any request can have."""
    network = client.ClientNetwork(
        account_key, alg=ES256, user_agent=f"coopnode/{__version__}", timeout=REQUEST_TIMEOUT_S
    )
    responses: list[requests.Response] = []  # the library's errors omit the status and headers
    network.session.hooks["response"].append(lambda response, **_: responses.append(response))
    try:
        with network.session:
            yield client.ClientV2(client.ClientV2.get_directory(directory_url, network), network)
    except CertificateError:
        raise
    except requests.exceptions.SSLError as error:
        raise CertificateError(
            "The certificate authority at {url} is not trusted. Check this machine's clock. For a private "
            "authority, set REQUESTS_CA_BUNDLE to the file with its root certificate.",
            url=directory_url,
        ) from error
    except (requests.ConnectionError, requests.Timeout, errors.TimeoutError) as error:
        raise CertificateError(
            "The certificate authority at {url} does not respond. Check this machine's internet connection and "
            "'acme_directory_url' in the settings.",
            url=directory_url,
        ) from error
    except Exception as error:  # malformed responses surface as KeyError, TypeError and others
        raise _translate_error(error, directory_url, responses[-1] if responses else None, env.now_ms()) from error


def _translate_error(error: Exception, url: str, response: requests.Response | None, now_ms: int) -> CertificateError:
    status = HTTPStatus.OK.value
    retry_after_ms = 0
    if response is not None and not response.ok:
        status = response.status_code
        retry_after_ms = _parse_retry_after(response, now_ms)
    problem = error.error if isinstance(error, errors.IssuanceError) else error
    if isinstance(problem, messages.Error):
        code = problem.code
        detail = _get_detail(problem)
    else:
        code = None
        detail = f"HTTP {status}, {type(error).__name__}"
    if code == "rateLimited" or status == HTTPStatus.TOO_MANY_REQUESTS:
        return CertificateError(
            "The certificate authority's rate limit was reached: {detail:sentence} The node waits as long as the "
            "authority asks. If this recurs, check whether another machine requests certificates for the same name.",
            detail=detail,
            retry_after_ms=retry_after_ms or DEFAULT_RATE_LIMIT_WAIT_MS,
        )
    return CertificateError(
        "The request to the certificate authority at {url} failed: {detail:sentence} If this persists, check the "
        "authority's status page and 'acme_directory_url' in the settings.",
        url=url,
        detail=detail,
        retry_after_ms=retry_after_ms,
    )


def _parse_retry_after(response: requests.Response, now_ms: int) -> int:
    """Return the wait in milliseconds, given as seconds or a date (RFC 9110, 10.2.3); 0 if missing or invalid."""
    value = response.headers.get("Retry-After", "")
    with suppress(ValueError, OverflowError):
        if value.isdecimal():
            return int(value) * 1_000
        return max(0, int(parsedate_to_datetime(value).timestamp()) * 1_000 - now_ms)
    return 0


def _log_in(authority: client.ClientV2, accepted_terms_url: str) -> None:
    """Find the key's account, or create it if the operator has accepted the current terms.

    An existing account keeps working when the authority publishes new terms (RFC 8555, 7.3.3).
    """
    terms_url = _get_terms_url(authority.directory)
    if terms_url in ("", accepted_terms_url):
        registration = messages.NewRegistration(terms_of_service_agreed=True)
    else:
        registration = messages.NewRegistration(only_return_existing=True)
    try:
        authority.new_account(registration)
    except errors.ConflictError as existing:
        authority.net.account = messages.RegistrationResource(uri=existing.location, body=messages.Registration())
    except messages.Error as error:
        if error.code != "accountDoesNotExist":
            raise
        raise CertificateError(
            "You have not accepted the certificate authority's terms of service ({url}). Read them, then run "
            "`coopnode https enable`.",
            url=terms_url,
        ) from error


def _get_terms_url(directory: messages.Directory) -> str:
    return str(directory.meta.terms_of_service or "")


def _get_pending_challenges(order: messages.OrderResource) -> Iterator[messages.ChallengeBody]:
    """Yield the HTTP-01 challenges to answer. There are none if the authority reuses an earlier validation."""
    for authorization in order.authorizations:
        if authorization.body.status == messages.STATUS_PENDING:
            yield from (offer for offer in authorization.body.challenges if isinstance(offer.chall, challenges.HTTP01))


def _describe_failed_challenge(error: errors.ValidationError, host: str) -> Message:
    problem = next(offer.error for offer in error.failed_authzrs[0].body.challenges if offer.error is not None)
    if problem.code == "caa":
        return Message(
            "A CAA record forbids this certificate authority to certify {host}: {detail:sentence} Change the "
            "record at your DNS provider, then run `coopnode https renew`.",
            host=host,
            detail=_get_detail(problem),
        )
    return Message(
        "The certificate authority could not reach this node at {host}: {detail:sentence} Check that the address "
        "and its DNS records (A and AAAA) lead to this machine and that the router and firewall let port 80 "
        "through, then run `coopnode https renew`.",
        host=host,
        detail=_get_detail(problem),
    )


def _get_detail(problem: messages.Error) -> str:
    """Return the authority's explanation as one printable line. It may quote another server's response."""
    text = str(problem.detail or problem.description or problem.typ)
    return shorten("".join(char if char.isprintable() else " " for char in text), MAX_DETAIL_LENGTH)
