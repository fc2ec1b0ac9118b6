// Package kubernetes tests the Helm chart in ci/package/chart and the container images.
//
// Helm's own libraries lint and render the chart, and the result is decoded strictly into the
// types of the Kubernetes API. The rendered pods then run as Docker containers. The tests play
// the parts of the API server, the controllers and the kubelet; no real Kubernetes is involved.
//
// make chart-test restarts a pod, replaces a volume, and scales up and down, while clients write and read.
// make chart-upgrade installs an earlier release, and upgrades it under the same load.
// With ARGS=-artifacts, a test that fails keeps the logs of its pods in _artifacts.
//
// It is a separate module because nothing else needs Helm's many dependencies.
package kubernetes
