# Settings for openapi-python-client; see order.py.
post_hooks: []
# The generator has no decoder for these. Such a response's `content` has the bytes.
content_type_overrides:
  application/msgpack: application/octet-stream
  application/pdf: application/octet-stream
  application/x-ndjson: application/octet-stream
  application/xml: application/octet-stream
