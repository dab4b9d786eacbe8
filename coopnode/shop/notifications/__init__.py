"""Emails and alerts for the operator and for buyers."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["notify"]},
    commands={"notify": Command("cli:notify", "Administration", "Send a test email.")},
    routes={"pages": ["/email"]},
    jobs={"delivery": ["alert", "email", "notification_email", "notification_webhook", "sign_in_email"]},
    tasks={"notifications": "tasks:run_notifications"},
)
