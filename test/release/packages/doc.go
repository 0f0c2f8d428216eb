// Package packages tests the release files with the programs that consume them: dpkg, rpm, lintian,
// systemd-analyze, skopeo, umoci, Helm and syft. "make ship-packages" runs the tests as root. They run in their
// own network and mount namespaces, and install packages only in an overlay of the root file system.
package packages
