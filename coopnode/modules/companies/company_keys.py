"""The signing keys of the company accounts on this node, which are stored encrypted under the node's keys."""

from __future__ import annotations

from dataclasses import replace

from coopnode.common.errors import NodeError
from coopnode.modules.companies.tables import CompanyRow
from coopnode.modules.trade_accounts.accounts import CompanyCredentials
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import SecretDecryptionError, decrypt_secret, encrypt_secret
from coopnode.protocol.crypto import keys

_LABEL = "company key"


def encrypt_company_seed(context: NodeContext, seed: bytes) -> bytes:
    """Return a company's private key in the form in which it is stored."""
    return encrypt_secret(context.keys, seed, _LABEL, context.env.random_bytes)


def load_company_seed(context: NodeContext, company: CompanyRow) -> bytes:
    """Return a company's Ed25519 seed, for `protocol.crypto.signing.sign_object`. Raises NodeError."""
    return _decrypt_seed(context, company.encrypted_seed)


def load_transfer_seed(context: NodeContext, company: CompanyRow) -> bytes:
    """Return the seed of a company's transfer key. Raises NodeError."""
    return _decrypt_seed(context, company.encrypted_transfer_seed)


def set_transfer_key(context: NodeContext, company: CompanyRow, seed: bytes | None = None) -> CompanyRow:
    """Return the company with the transfer key of *seed*, or with a new one. The caller stores it."""
    seed = seed or context.env.random_bytes(keys.SEED_BYTES)
    return replace(
        company, transfer_key=keys.derive_public_key(seed), encrypted_transfer_seed=encrypt_company_seed(context, seed)
    )


def _decrypt_seed(context: NodeContext, encrypted: bytes) -> bytes:
    try:
        return decrypt_secret(context.keys, encrypted, _LABEL)
    except SecretDecryptionError:
        raise NodeError(
            "This site can no longer read your company's key. Import your last export of the company account.",
            status=503,
            code="no_company_key",
        ) from None


def load_credentials(context: NodeContext, company: CompanyRow) -> CompanyCredentials:
    """Return what this node needs to speak for a company. Raises NodeError."""
    seed = load_company_seed(context, company)
    transfer_seed = load_transfer_seed(context, company)
    return CompanyCredentials(company.customer_id, seed, company.home_sequence, transfer_seed)
