"""Connecting to a real PostgreSQL server: TLS, passwords, certificates and multiple hosts."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from coopnode.node.storage import StorageError
from tests.support import postgres

try:
    from coopnode.modules.hub.postgres.driver import (
        TLS_UNAVAILABLE,
        UNTRUSTED_CERTIFICATE,
        PostgresDriver,
        PostgresError,
    )
except (ImportError, StorageError):
    pytest.skip(postgres.MISSING_DRIVER_MESSAGE, allow_module_level=True)


def write_certificate(host: str, path: Path) -> None:
    """Write a self-signed certificate for an IP address, with its key next to it."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, host)])
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - timedelta(days=1))
        .not_valid_after(now + timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address(host))]), critical=False)
        .sign(key, hashes.SHA256())
    )
    path.with_suffix(".crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    encoding = serialization.Encoding.PEM
    key_format = serialization.PrivateFormat.PKCS8
    path.with_suffix(".key").write_bytes(key.private_bytes(encoding, key_format, serialization.NoEncryption()))


def test_connection_honors_auth_and_tls_options(tmp_path: Path) -> None:
    server = postgres.get_server()
    host = server.loopback
    for name in ("server", "stranger"):
        write_certificate(host, tmp_path / name)
    server.listen(tmp_path / "server.crt", tmp_path / "server.key")
    admin = PostgresDriver(server.url(tmp_path))
    for kind in ("scram-sha-256", "md5"):
        admin.execute_script(f"SET password_encryption = '{kind}'; CREATE ROLE \"{kind}\" LOGIN PASSWORD 'Straße:@1'")
    passwords = tmp_path / "passwords"
    passwords.write_text(f"{host}:*:*:*:Straße\\:@1\n")
    passwords.chmod(0o600)

    def try_connect(user: str, **overrides: str) -> str:
        """Return whether the connection is encrypted, or the error code."""
        options = {
            "passfile": str(passwords),
            "sslmode": "verify-full",
            "sslrootcert": f"{tmp_path}/server.crt",
        } | overrides
        query = "&".join(f"{name}={value}" for name, value in options.items())
        try:
            connection = PostgresDriver(f"postgresql://{user}@127.0.0.1:9,{host}/postgres?{query}")
        except PostgresError as error:
            return error.code
        ((is_encrypted,),) = connection.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
        connection.close()
        return f"encrypted: {is_encrypted}"

    for user in ("scram-sha-256", "md5"):
        assert try_connect(user, target_session_attrs="read-write") == "encrypted: True"
        assert try_connect(user, password="wrong") == "28000"
        assert try_connect(user, passfile="/nowhere") == "28000"
    assert try_connect("md5:Straße:@1", passfile="/nowhere", options="-c search_path=hub") == "encrypted: True", (
        "release 0.3 accepted these characters unescaped"
    )
    assert try_connect("md5", sslmode="disable") == "encrypted: False"
    assert try_connect("md5", sslrootcert=f"{tmp_path}/stranger.crt") == UNTRUSTED_CERTIFICATE
    assert try_connect("md5", target_session_attrs="standby") == "25006"
    assert try_connect("md5", target_session_attrs="prefer-standby") == "encrypted: True"
    assert try_connect("md5", sslmode="prefer") == "encrypted: True"
    admin.execute_script("ALTER SYSTEM SET ssl = off")
    admin.close()
    server.stop("fast")
    server.start()
    assert try_connect("md5", sslmode="prefer") == "encrypted: False"
    assert try_connect("md5", sslmode="require") == TLS_UNAVAILABLE
    admin = PostgresDriver(server.url(tmp_path))
    admin.execute_script("ALTER SYSTEM RESET ssl")
    admin.execute_script('DROP ROLE "scram-sha-256"; DROP ROLE md5')
    admin.close()
