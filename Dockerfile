# Builds the same image layout as "make dist", which needs no container engine.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH VERSION=dev COMMIT
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -buildvcs=false \
      -ldflags="-s -w -X main.version=$VERSION -X main.commit=$COMMIT" -o /rootfs/usr/local/bin/pawl ./cmd/pawl
RUN install -m 0644 LICENSE /rootfs/LICENSE && \
    install -d -m 0770 -o 65532 -g 0 /rootfs/data && \
    install -d -m 1777 /rootfs/tmp && \
    install -d -m 0755 /rootfs/etc && \
    echo 'pawl:x:65532:' >/rootfs/etc/group && \
    echo 'pawl:x:65532:65532::/tmp:/sbin/nologin' >/rootfs/etc/passwd

FROM scratch
COPY --from=build /rootfs/ /
USER 65532:65532
ENV PATH=/usr/local/bin PAWL_DATA=/data
EXPOSE 7401/tcp 7401/udp 8080/tcp
ENTRYPOINT ["pawl"]
CMD ["server"]
