# Builds the same image as "make release"; see docs/container.md.
FROM --platform=$BUILDPLATFORM docker.io/library/golang:1.27 AS build
ARG TARGETARCH
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache \
    CGO_ENABLED=0 GOARCH="$TARGETARCH" go build -trimpath -ldflags=-s -o /tmp/gregor ./cmd/gregor && \
    go -C tools/release run ./image/mkimage -rootfs -arch "$TARGETARCH" /tmp/gregor /tmp/rootfs.tar && \
    mkdir /rootfs && tar -xpf /tmp/rootfs.tar -C /rootfs

FROM scratch
COPY --from=build /rootfs /
LABEL org.opencontainers.image.title="gregor"
LABEL org.opencontainers.image.source="https://github.com/gregor-kafka/gregor"
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin:/opt/kafka/bin
USER 1000
WORKDIR /home/appuser
EXPOSE 9092/tcp
VOLUME /var/lib/kafka/data
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=10s --start-period=5m0s --start-interval=1s --retries=6 \
    CMD ["/etc/kafka/docker/healthcheck"]
CMD ["/etc/kafka/docker/run"]
