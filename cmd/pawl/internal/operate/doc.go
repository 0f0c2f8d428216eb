// Package operate has the commands that monitor and maintain a cluster: cluster, node, backup, retention, doctor,
// ready and top. Some of them read a data directory or a backup directly, and need no running node.
//
// Package main adds the commands to its tree.
package operate
