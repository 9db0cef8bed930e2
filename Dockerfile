# The Holdfast image: docker build -t holdfast .
# See docs/guides/containers.md. Only instructions that every builder supports are used.
ARG BASE=docker.io/library/debian:trixie-slim
# Debian 13 has neither Node.js 26, which builds the web console, nor GCC 16.
ARG NODE_IMAGE=node:26-trixie-slim
ARG MICROMAMBA_IMAGE=mambaorg/micromamba:2

FROM ${NODE_IMAGE} AS node

FROM ${MICROMAMBA_IMAGE} AS gcc
USER root
COPY ops/install-gcc /
RUN /install-gcc /gcc

FROM ${BASE} AS build
COPY --from=gcc /gcc/ /
COPY --from=node /usr/local/bin/node /usr/local/bin/
COPY --from=node /usr/local/lib/node_modules/npm /usr/local/lib/node_modules/npm
RUN ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
WORKDIR /src
COPY ops/dev ops/packages.txt ops/
COPY ops/lib/setup ops/lib/setup/
COPY ops/container/compile-jobs ops/container/
COPY node/http/console/package.json node/http/console/package-lock.json node/http/console/
# Java, which Bazel needs, fails to install on a slim image without this directory.
RUN mkdir -p /usr/share/man/man1 && ops/dev setup build && ops/dev setup package
COPY . .
# The number of compilers that run at once. Default: as many as processors and memory allow.
ARG JOBS=""
RUN printf 'startup --batch\nbuild --jobs=%s\n' "${JOBS:-$(ops/container/compile-jobs)}" | tee user.bazelrc \
 && DEB_BUILD_OPTIONS=noautodbgsym ops/dev package --only deb --out /package \
 && rm -rf ~/.cache/bazel

FROM ${BASE}
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin
COPY --from=build /package/holdfast_*.deb /tmp/
COPY ops/container/holdfast-* /usr/local/bin/
# The user's ID is fixed, because volumes outlive images. A new named volume inherits the owner of its mount point.
# Slim base images omit documentation, but Holdfast's messages refer to its own.
RUN groupadd --gid 10025 holdfast \
 && useradd --uid 10025 --gid holdfast --no-log-init --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast \
 && apt-get update -qq \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
      -o 'DPkg::Options::=--path-include=/usr/share/doc/holdfast/*' /tmp/holdfast_*.deb ca-certificates openssl \
 && apt-get clean \
 && rm -rf /tmp/holdfast_*.deb /var/lib/apt/lists/* /var/log/apt/* \
 && chmod 755 /etc/holdfast /usr/local/bin/holdfast-* \
 && install -d -o holdfast -g holdfast -m 700 /etc/holdfast/ca /etc/holdfast/keys \
 && install -d /etc/holdfast/config /etc/holdfast/tls \
 && find /usr -type f -perm /6000 -exec chmod ug-s {} +

LABEL org.opencontainers.image.title="Holdfast" \
      org.opencontainers.image.description="Highly available SMTP relay" \
      org.opencontainers.image.version="0.8.0~dev"

# There is no VOLUME instruction: an anonymous volume would pass the entry point's check, and be lost with the container.
USER 10025:10025
WORKDIR /var/lib/holdfast
EXPOSE 2525 7026 7027 7080 7443 8443
ENTRYPOINT ["holdfast-entrypoint"]
CMD ["holdfast-start"]
