# Container image for Podman, Docker and compatible runtimes. See docs/operators/installation.md.
#
#   podman build --format docker -t coopnode .                                  # the OCI format drops HEALTHCHECK
#   podman run -d --name coopnode -v coopnode:/data -p 127.0.0.1:8420:8420 coopnode
#   podman logs coopnode                                                        # shows the link to the setup wizard
#
# For HTTPS, also pass -p 80:8080 -p 443:8443, then: podman exec -it coopnode coopnode https enable shop.example
#
# To use another base image (Python 3.11 or later, with venv), pass --build-arg BASE=...
# `make test-image` builds and runs the image. tests/e2e/test_container_image.py replays the steps without a runtime.

ARG BASE=docker.io/library/python:3.13-slim
FROM $BASE AS builder
COPY . /source
RUN python3 -m venv /opt/coopnode
# Install pinned, hash-checked dependencies. Building a package in isolation would download unchecked build tools.
RUN /opt/coopnode/bin/pip install --no-cache-dir --disable-pip-version-check --require-hashes --only-binary :all: \
    --requirement /source/requirements.lock --requirement /source/requirements/build.lock \
    --requirement /source/requirements/https.lock
RUN /opt/coopnode/bin/pip install --no-cache-dir --disable-pip-version-check --no-index --no-build-isolation /source

FROM $BASE
# Unprivileged user that owns only the data. USER is numeric so that runtimes can verify it is not root.
RUN useradd --uid 8420 --user-group --no-create-home --home-dir /data --shell /usr/sbin/nologin coopnode \
    && install --directory --mode 700 --owner coopnode --group coopnode /data
COPY --from=builder /opt/coopnode /opt/coopnode
ENV PATH="/opt/coopnode/bin:$PATH" COOPNODE_HOME="/data" COOPNODE_HOST="0.0.0.0" COOPNODE_PORT="8420" COOPNODE_DISCOVERY="false" \
    COOPNODE_HTTP_PORT="8080" COOPNODE_HTTPS_PORT="8443"
USER 8420
VOLUME /data
EXPOSE 8420 8080 8443
# Restart the node if this check fails (docs/operators/monitoring.md). A large database may take minutes to open.
HEALTHCHECK --interval=60s --timeout=20s --start-period=10m --retries=3 CMD \
    ["python", "-c", "import os, urllib.request; urllib.request.urlopen('http://127.0.0.1:' + os.environ['COOPNODE_PORT'] + '/healthz')"]
ENTRYPOINT ["coopnode"]
CMD ["run"]
