// Package proxy tests the three SDKs and a browser behind real nginx, with TLS towards the node. It also tests
// workers on a narrow link. It has no callers; "make proxy-test" and "make upload-test" run it.
package proxy
