# In the root of the repository: docker build -f deploy/Dockerfile -t distgear:0.5.0 .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOFLAGS=-trimpath go run ./internal/ops/release -draft -o /out linux/$TARGETARCH \
 && tar -xf /out/*.tar.gz -C /out --strip-components=1 \
 && mkdir /out/empty

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/distgear /usr/local/bin/distgear
COPY --from=build /out/licenses /licenses
COPY --from=build --chown=65532:65532 /out/empty /var/lib/distgear
COPY --from=build --chown=65532:65532 /out/empty /tmp
USER 65532:65532
VOLUME /var/lib/distgear
EXPOSE 4222 6222 8422
HEALTHCHECK --start-period=5m CMD ["/usr/local/bin/distgear", "ready"]
ENTRYPOINT ["/usr/local/bin/distgear"]
CMD ["hub", "--name=hub", "--listen=:4222", "--http=:8422", "--dir=/var/lib/distgear"]
