# The command `redlock` in a small image, for a user without privileges. From the root of the repository:
#
#   docker build --file docs/examples/container/Dockerfile --tag redlock .
#   docker run --rm --env REDLOCK_NODES=redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3 redlock \
#       run nightly-report -- echo "this machine writes the report"
#
# For a job of your own, begin your Dockerfile with `FROM redlock`, and add the job. The image has a shell (BusyBox), the C
# and C++ libraries, CA certificates and time zones. If the job needs packages, build with `--target debian`.

ARG SWIFT_IMAGE=swift:6.3-bookworm
# Any image will do whose glibc is at least as new as that of the build.
ARG DEBIAN_IMAGE=debian:bookworm-slim

FROM $SWIFT_IMAGE AS build
RUN apt-get update && apt-get install --yes --no-install-recommends busybox ca-certificates make tzdata
COPY . /redlock
# Installs what is missing for the build.
RUN make -C /redlock redlock && install -D --strip /redlock/.build-traits/release/redlock /image/usr/local/bin/redlock \
    && mkdir -p /image/usr/local/share/doc/redlock \
    && /redlock/.ci/release/hiredis-license >/image/usr/local/share/doc/redlock/LICENSE.hiredis
WORKDIR /image
# The command loads libssl at its first use, so ldd does not find it by itself.
RUN cp --parents --dereference /bin/busybox /etc/ssl/certs/ca-certificates.crt \
        $(ldd usr/local/bin/redlock /bin/busybox /lib/*/libssl.so.3 | grep --only-matching '/lib[^ ]*\.so[^ :]*' | sort --unique) . \
    && mkdir -p usr/bin usr/lib/ssl usr/share && mkdir --mode=1777 tmp \
    && cp --archive /usr/share/zoneinfo usr/share && rm -rf usr/share/zoneinfo/right \
    && ln -s /etc/ssl/certs/ca-certificates.crt usr/lib/ssl/cert.pem && ln -s /bin/busybox usr/bin/env \
    && for name in $(busybox --list); do [ -e "bin/$name" ] || ln -s busybox "bin/$name"; done

FROM $DEBIAN_IMAGE AS debian
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates libssl3 tzdata \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /image/usr/local /usr/local
USER 10001:10001
ENTRYPOINT ["redlock"]
CMD ["help"]

FROM scratch
COPY --from=build /image /
# A number, so that Kubernetes can check `runAsNonRoot`. The command needs no home and writes no files.
USER 10001:10001
# `redlock run` is a sufficient process 1: it passes signals on, reaps orphans, and ends when its command ends. No tini is
# needed. If another program is process 1 and starts redlock, that program must reap: use `docker run --init`, or tini.
ENTRYPOINT ["redlock"]
CMD ["help"]
