"""The account key, certificate and back-off state on disk, readable only by the node's account.

Each authority has its own directory, so a certificate from a test authority is never served after switching to a real
one. A certificate shares one file with its key, so a crash cannot leave a mismatched pair.
"""

from __future__ import annotations

import ssl
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote, urlsplit

import msgspec

from coopnode.common.data_dir import DataDirectory, fsync_path, mkdir_durably, write_durably
from coopnode.common.i18n import Message

_PLACEHOLDER_HOST = "coopnode.invalid"


class ServerCertificate(msgspec.Struct, frozen=True):
    """A certificate and its key, ready to be served."""

    ssl_context: ssl.SSLContext
    hosts: tuple[str, ...]
    issued_at_ms: int
    expires_at_ms: int

    @property
    def renew_at_ms(self) -> int:
        """The time at which a third of the lifetime is left."""
        return self.expires_at_ms - (self.expires_at_ms - self.issued_at_ms) // 3


class RetryState(msgspec.Struct, frozen=True):
    """The consecutive failures to obtain a certificate for `host`."""

    host: str
    failure_count: int
    problem: Message
    retry_at_ms: int
    not_before_ms: int
    """The end of the wait that the authority asked for. Not even the operator may retry earlier."""


class CertificateStore:
    """The files for one certificate authority and, if given, a storefront's domain. All methods block."""

    def __init__(self, data_dir: DataDirectory, directory_url: str, domain: str = "") -> None:
        self.path = data_dir.tls / quote(urlsplit(directory_url).netloc, safe="")
        self._root = data_dir.tls
        # Storefront domains share a second account, so that tenants cannot use up the rate limits of the node's own.
        self._account_key_path = self.path / ("domains-account-key.pem" if domain else "account-key.pem")
        self.path /= domain
        self.certificate_path = self.path / "certificate.pem"
        self._retry_path = self.path / "retry.json"

    def load_certificate(self) -> ServerCertificate | None:
        """Return the stored certificate, or None if there is none. Raises ValueError or OSError if it is unusable."""
        return _load_certificate(self.certificate_path) if self.certificate_path.exists() else None

    def save_certificate(self, pem: bytes) -> ServerCertificate:
        """Replace the certificate with `pem`, a private key followed by its chain.

        Raises:
            ValueError: `pem` is unusable. The previous certificate stays.
            OSError: It cannot be written. The previous certificate stays.
        """
        candidate = self.certificate_path.with_suffix(".candidate")  # `ssl` loads certificates only from files
        try:
            self._write(candidate, pem)
            certificate = _load_certificate(candidate)
            candidate.replace(self.certificate_path)
        finally:
            candidate.unlink(missing_ok=True)
        fsync_path(self.path)
        return certificate

    def load_or_create_account_key(self) -> bytes:
        """Return the account key as PEM. A corrupt one is replaced, which starts a new account. Raises OSError."""
        from cryptography.hazmat.primitives import serialization

        try:
            pem = self._account_key_path.read_bytes()
            serialization.load_pem_private_key(pem, None)
        except (FileNotFoundError, ValueError):
            pem = generate_private_key()
            self._write(self._account_key_path, pem)
        return pem

    def load_retry_state(self) -> RetryState | None:
        """Return the stored back-off state, or None if it is missing or unreadable."""
        try:
            return msgspec.json.decode(self._retry_path.read_bytes(), type=RetryState)
        except (OSError, msgspec.DecodeError):
            return None

    def save_retry_state(self, state: RetryState | None) -> None:
        """Store the back-off state, or delete it. Raises OSError."""
        if state is None:
            self._retry_path.unlink(missing_ok=True)
        else:
            self._write(self._retry_path, msgspec.json.encode(state))

    def _write(self, path: Path, data: bytes) -> None:
        for directory in (self._root, self._account_key_path.parent, self.path):
            mkdir_durably(directory, mode=0o700)
        write_durably(path, data)


def generate_private_key() -> bytes:
    """Return a new P-256 key as PEM. Every ACME server supports this curve (RFC 8555, 6.2)."""
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def create_self_signed_context() -> ssl.SSLContext:
    """Return a server context for clients that do not check certificates. Its key is not kept."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    key_pem = generate_private_key()
    key = serialization.load_pem_private_key(key_pem, None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, _PLACEHOLDER_HOST)])
    certificate = x509.CertificateBuilder(
        issuer_name=name,
        subject_name=name,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=datetime(2000, 1, 1, tzinfo=UTC),
        not_valid_after=datetime(2000, 1, 2, tzinfo=UTC),
    ).add_extension(x509.SubjectAlternativeName([x509.DNSName(_PLACEHOLDER_HOST)]), critical=False)
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        file.write(key_pem + certificate.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
        return _load_certificate(Path(file.name)).ssl_context


def _load_certificate(path: Path) -> ServerCertificate:
    from cryptography import x509

    leaf = x509.load_pem_x509_certificate(path.read_bytes())
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)  # TLS 1.2 or later
    context.options |= ssl.OP_NO_RENEGOTIATION
    context.set_alpn_protocols(["http/1.1"])
    try:
        context.load_cert_chain(path, password="")  # OpenSSL would otherwise prompt for an encrypted key
        names = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except (ssl.SSLError, x509.ExtensionNotFound) as error:
        raise ValueError(str(error)) from error
    return ServerCertificate(
        context,
        tuple(str(name.value) for name in names),
        int(leaf.not_valid_before_utc.timestamp()) * 1_000,
        int(leaf.not_valid_after_utc.timestamp()) * 1_000,
    )
