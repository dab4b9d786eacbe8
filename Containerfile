# A coopnode in a container, for podman, docker and others: see docs/operators/installation.md.
#
#   podman build --format docker -t coopnode .                                  # without it podman drops the HEALTHCHECK
#   podman run --rm -it -v coopnode:/data coopnode init --name 'Your shop'      # shows the recovery key, once
#   podman run -d --name coopnode -v coopnode:/data -p 127.0.0.1:8420:8420 coopnode
#
# Without a way to docker.io, take another image with Python 3.11 or later and its venv: --build-arg BASE=...
# `make try-image` builds it on a bare Debian and runs it; tests/e2e/test_container_image.py carries these steps out without one.

ARG BASE=docker.io/library/python:3.13-slim
FROM $BASE AS made
COPY . /source
RUN python3 -m venv /opt/coopnode
# The versions that were tried, and no other files than those.
RUN /opt/coopnode/bin/pip install --no-cache-dir --disable-pip-version-check --require-hashes --requirement /source/requirements.lock
RUN /opt/coopnode/bin/pip install --no-cache-dir --disable-pip-version-check --no-deps /source

FROM $BASE
# An account that owns the data and nothing else; as a number, so that others see that it is not root.
RUN useradd --uid 8420 --user-group --no-create-home --home-dir /data --shell /usr/sbin/nologin coopnode \
    && install --directory --mode 700 --owner coopnode --group coopnode /data
COPY --from=made /opt/coopnode /opt/coopnode
ENV PATH="/opt/coopnode/bin:$PATH" COOPNODE_HOME="/data" COOPNODE_HOST="0.0.0.0" COOPNODE_PORT="8420" COOPNODE_DISCOVERY="false"
USER 8420
VOLUME /data
EXPOSE 8420
# Where this fails, the node must be started again (docs/operators/monitoring.md). A large database may take minutes to open.
HEALTHCHECK --interval=60s --timeout=20s --start-period=10m --retries=3 CMD \
    ["python", "-c", "import os, urllib.request as ask; ask.urlopen('http://127.0.0.1:' + os.environ['COOPNODE_PORT'] + '/healthz')"]
ENTRYPOINT ["coopnode"]
CMD ["run"]
