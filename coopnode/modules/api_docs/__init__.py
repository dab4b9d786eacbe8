"""The OpenAPI document of the HTTP API, and the reference page that is generated from it."""

from coopnode.common.features import Module

MODULE = Module(
    __name__,
    requires=["admin_api"],
    routes={
        "openapi": ["/api$", "/api/$", "/api/v1$", "/api/v1/$", "/api/v1/openapi.json$"],
        "reference": ["/api-reference"],
    },
)
