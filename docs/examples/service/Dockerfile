# From the root of the repository, because the example depends on the library by its path:
#
#   docker build --file docs/examples/service/Dockerfile --tag reporter .
#   docker run --rm --env REDLOCK_NODES=redis://10.0.0.1 --publish 8080:8080 reporter

FROM swift:6.3-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends libcurl4-openssl-dev libhiredis-dev pkg-config
COPY . /redlock
WORKDIR /redlock/docs/examples/service
RUN swift build -c release --static-swift-stdlib --product Reporter && install --strip .build/release/Reporter /usr/local/bin/

# The same release of Debian, because the service needs the libhiredis that it was linked with. Schedules with a time zone need tzdata,
# URLSession needs libcurl4, and the trait TLS, if you enable it, needs ca-certificates.
FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates libcurl4 libhiredis0.14 tzdata \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /usr/local/bin/Reporter /usr/local/bin/
USER 10001:10001
EXPOSE 8080
ENTRYPOINT ["Reporter"]
