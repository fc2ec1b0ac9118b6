# An object store for tests, which takes the command line and the environment of MinIO's image.
# "make aio-image" builds it. The build context is a directory with the static binary and,
# optionally, the directory aio-root that the script rootfs creates.
FROM scratch AS base
COPY apus aio-roo[t] /
EXPOSE 9000
# Like MinIO's image, it starts as root, who owns new volumes. A cluster in memory runs as user 100.
ENTRYPOINT ["/apus", "entrypoint"]
HEALTHCHECK --interval=1s --timeout=5s --retries=30 CMD ["/apus", "entrypoint", "--healthy"]

# With aio-root, a script does the check without starting apus every second.
FROM base AS with-shell
HEALTHCHECK --interval=1s --timeout=30s --retries=30 CMD ["/usr/bin/healthy"]

FROM base
