# One node in a container. From the top of the repository:
#   docker build -f deploy/container/Dockerfile -t trio-dynomite .
#   docker run --name db -p 8102:8102 -p 127.0.0.1:22222:22222 -e REDIS_PASSWORD=secret \
#       -v data:/data -v config:/etc/trio-dynomite trio-dynomite
# Clients need TLS. This prints their CA:
#   docker exec db trio-dynomite certs ca /etc/trio-dynomite/cluster.toml
ARG PYTHON=3.14
FROM python:${PYTHON}-slim AS build
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install --yes --no-install-recommends gcc libc6-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
# Also "valkey", for nodes that start a Valkey of their own.
ARG EXTRAS=s3,seeds
RUN python -m venv /opt/trio-dynomite \
    && TRIO_DYNOMITE_NATIVE=1 /opt/trio-dynomite/bin/pip install --no-cache-dir ".[${EXTRAS}]"

FROM python:${PYTHON}-slim
# The node writes cluster.id beside its configuration. The sticky bit keeps it from replacing that.
RUN useradd --system --uid 10001 --user-group --no-create-home trio-dynomite \
    && install --directory --mode=700 --owner=10001 --group=10001 /data \
    && install --directory --mode=1775 --group=10001 /etc/trio-dynomite
COPY --from=build /opt/trio-dynomite /opt/trio-dynomite
COPY deploy/container/cluster.toml /etc/trio-dynomite/cluster.toml
ENV PATH=/opt/trio-dynomite/bin:$PATH
USER 10001:10001
WORKDIR /data
VOLUME /data
# Clients, Redis Cluster's clients, other nodes (TCP and UDP), and HTTP.
EXPOSE 8102 18102 8101 8101/udp 22222
# A node that copies data from others is alive, but not healthy yet.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m \
    CMD ["python", "-c", "import http.client as h; c = h.HTTPConnection('127.0.0.1', 22222, timeout=4); c.request('GET', '/readyz'); raise SystemExit(c.getresponse().status != 200)"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["trio-dynomite"]
CMD ["/etc/trio-dynomite/cluster.toml", "--node", "node1"]
