// Package helm has the tests of the chart in the folder weir, and of the examples beside it. It is a module of its
// own, so that weir does not depend on Helm and Kubernetes.
//
// No test runs Kubernetes. `make helm-test` lints and renders the chart, and decodes the result strictly.
// `make helm-docker` runs the rendered containers under Docker, with a small stand-in for the StatefulSet's
// controller and the kubelet.
package helm
