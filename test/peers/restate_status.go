package main

import (
	"fmt"
	"strings"
)

// restateStatus holds rows of the system tables of a running Restate cluster.
type restateStatus struct {
	Nodes []struct {
		ID             string `json:"plain_node_id"`
		State          string `json:"state"`
		LogServer      string `json:"storage_state"`
		MetadataServer string `json:"metadata_server_state"`
	}
	Logs []struct {
		Kind        string `json:"kind"`
		Replication string `json:"replication"`
		Nodeset     string `json:"nodeset"` // such as "[N1, N3, N2]"
	}
	Replicas []struct {
		Node   string `json:"plain_node_id"`
		Mode   string `json:"effective_mode"`
		Status string `json:"replay_status"`
	}
}

// majority returns the size of a Raft quorum. With this replication factor, Restate tolerates as many node failures as Pawl.
func majority(nodes int) int { return nodes/2 + 1 }

// check returns the partition leader if the cluster has the same size and fault tolerance as a Pawl cluster with the
// given number of nodes. It also rejects a higher replication factor, which would put Restate at a disadvantage.
func (s restateStatus) check(nodes int) (leader string, err error) {
	if len(s.Nodes) != nodes {
		return "", fmt.Errorf("the cluster has %d nodes, expected %d", len(s.Nodes), nodes)
	}
	for _, n := range s.Nodes {
		if n.State != "alive" || n.LogServer != "read-write" || n.MetadataServer != "member" {
			return "", fmt.Errorf("a node is %+v, expected a live metadata member with a read-write log server", n)
		}
	}
	if len(s.Logs) != 1 {
		return "", fmt.Errorf("the cluster has %d logs, expected one log for one partition", len(s.Logs))
	}
	log, replication := s.Logs[0], fmt.Sprintf("{node: %d}", majority(nodes))
	if log.Kind != "replicated" || log.Replication != replication || strings.Count(log.Nodeset, "N") != nodes {
		return "", fmt.Errorf("the log is %+v, expected replication %s in a nodeset of %d", log, replication, nodes)
	}
	var leaders, active int
	for _, r := range s.Replicas {
		if r.Status == "active" {
			active++
		}
		if r.Mode == "Leader" {
			leader = r.Node
			leaders++
		}
	}
	if len(s.Replicas) != majority(nodes) || active != len(s.Replicas) || leaders != 1 {
		return "", fmt.Errorf("the partition has the replicas %+v, expected %d active replicas with one leader", s.Replicas, majority(nodes))
	}
	return leader, nil
}
