// Package kubernetes tests the Helm chart. "make ship-kubernetes" runs it.
//
// Helm, kubectl, etcd, the API server, the controller manager and the scheduler are the real programs. A
// stand-in for the kubelet runs the pods from Pawl's image, and a hosts file stands in for DNS and kube-proxy.
// Everything runs inside the namespaces of package testbed.
package kubernetes
