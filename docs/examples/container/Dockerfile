# The command `redlock` on a slim Debian, for a user without rights. From the root of the repository:
#
#   docker build --file docs/examples/container/Dockerfile --tag redlock .
#   docker run --rm --env REDLOCK_NODES=redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3 redlock \
#       run nightly-report -- echo "this machine writes the report"
#
# For a job of your own, begin your Dockerfile with `FROM redlock`, and add the job.

FROM swift:6.2-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends make
COPY . /redlock
# Installs what is missing for the build. The Debian release is that of the image below, as the package's libraries.
RUN make -C /redlock deb

FROM debian:bookworm-slim
COPY --from=build /redlock/.build/deb/*.deb /tmp/redlock/
RUN apt-get update \
    && apt-get install --yes --no-install-recommends /tmp/redlock/*.deb \
    && rm -rf /var/lib/apt/lists/* /tmp/redlock
# A number, so that Kubernetes can check `runAsNonRoot`. The command needs no home and writes no files.
USER 10001:10001
# `redlock run` is a sufficient process 1: it passes signals on, reaps orphans, and ends when its command ends. No tini is
# needed. If another program is process 1 and starts redlock, that program must reap: use `docker run --init`, or tini.
ENTRYPOINT ["redlock"]
CMD ["help"]
