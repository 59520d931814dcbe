// Package helm has the tests of the chart in the folder weir, and of the examples beside it. It is a module of its
// own, so that weir does not depend on Helm and Kubernetes.
//
// `make helm-test` lints and renders the chart, and decodes the result strictly. It also installs and upgrades the chart
// with Helm 3 and 4 at a real API server with its controllers. No kubelet runs there: the tests run the pods' commands.
// With a small stand-in for the StatefulSet's controller and the kubelet, it runs the rendered containers as processes.
// `make helm-docker` runs them under Docker.
package helm
