# The simulator and a shell, for the Kubernetes Jobs in this directory:
#
#   make out/apus-sim && docker build -t apus-sim -f ci/campaign/Dockerfile out
FROM debian:stable-slim
COPY apus-sim /usr/bin/
USER 100:100
