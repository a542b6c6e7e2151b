# Images of the broker and of the Kubernetes operator, from the packages of ./dev package:
#
#   docker build -f packaging/docker/Dockerfile -t varve .
#   docker build -f packaging/docker/Dockerfile -t varve-operator --target operator .
#
# BASE must be the Debian release on which the packages were built.
ARG BASE=debian:12-slim

FROM ${BASE} AS installed
COPY build/packages/varve_*.deb build/packages/libvarve0*.deb build/packages/libvarve-modules*.deb /tmp/packages/
# A fixed id lets Kubernetes check runAsNonRoot, and keeps volumes readable across images.
# Slim bases leave out /usr/share/doc, which has the third-party licences.
RUN groupadd --gid 10001 varve \
 && useradd --uid 10001 --gid 10001 --home-dir /var/lib/varve --shell /usr/sbin/nologin varve \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      -o 'Dpkg::Options::=--path-include=/usr/share/doc/libvarve*' /tmp/packages/*.deb ca-certificates \
 && rm -rf /tmp/packages /var/lib/apt/lists/* /var/cache/apt/archives/*.deb

FROM installed AS operator
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends python3-kubernetes \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/archives/*.deb
COPY packaging/operator/varve_operator /opt/varve/varve_operator
ENV PYTHONPATH=/opt/varve
USER 10001:10001
ENTRYPOINT ["python3", "-B", "-m", "varve_operator"]

FROM installed AS broker
USER 10001:10001
VOLUME /var/lib/varve
# Kafka, HTTP and the cluster. The server listens on loopback until it is configured otherwise.
EXPOSE 9092 8080 7400
ENTRYPOINT ["varve"]
CMD ["serve", "/var/lib/varve/data"]
