// Package raftadapter contains the workarounds for the Raft library: a transport that cannot deadlock and
// avoids long retry backoffs, a log that the leader syncs while it replicates, a faster election after the leader's
// process has exited, a wait for futures that ends at shutdown, and a logger that suppresses repeated warnings.
// Only package cluster uses it.
package raftadapter
