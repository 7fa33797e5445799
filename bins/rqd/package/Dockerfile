# Builds rq's image from source. In the root of the repository:
#
#   docker build -f bins/rqd/package/Dockerfile -t rq:0.13.0 .

# Needs Rust, a C compiler, CA certificates and time zones.
ARG BUILD_IMAGE=rust:1.100-bookworm
# Needs a shell with the usual commands, libgcc, and a glibc that is no older than that of BUILD_IMAGE.
ARG BASE_IMAGE=debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
WORKDIR /source
COPY Cargo.toml Cargo.lock LICENSE README.md ./
COPY .cargo/config.toml .cargo/
COPY bins bins
COPY crates crates
COPY man man
# Cargo reads the manifest of every member of the workspace.
COPY tests tests
# The commit that rqd -version reports.
ARG RQ_COMMIT=unknown
RUN cargo build --locked --release --package rqd --package rqctl --package rqsh

FROM ${BASE_IMAGE}
# SFTP needs ssh, and ssh needs a name for its user. A base image without apt-get must bring its own ssh.
RUN if ! command -v ssh && command -v apt-get; then \
      apt-get update && apt-get install --yes --no-install-recommends openssh-client && rm -r /var/lib/apt/lists/*; \
    fi
RUN id 1000 2>/dev/null || echo 'rq:x:1000:1000:rq:/rqlite/file:/bin/sh' >>/etc/passwd
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
COPY --from=build /source/LICENSE /usr/share/doc/rq/copyright
COPY --from=build /source/crates/server/rq-http/NOTICES /usr/share/doc/rq/
COPY --from=build /source/target/release/rqd /source/target/release/rqctl /source/target/release/rqsh \
    /source/bins/rqd/package/docker-entrypoint.sh /bin/
RUN chmod 755 /bin/docker-entrypoint.sh && ln -s rqd /bin/rqlited && ln -s rqsh /bin/rqlite \
    && mkdir -p /rqlite/file && chown -R 1000:1000 /rqlite
USER 1000:1000
# Profiles and the backups that undo a restore must outlast the container.
ENV HOME=/rqlite/file
VOLUME /rqlite/file /tmp
EXPOSE 4001 4002
ENTRYPOINT ["/bin/docker-entrypoint.sh"]
CMD ["run"]
