package main

import (
	"encoding/json"
	"strings"
	"testing"
)

// threeNodes has the relevant columns of "restatectl sql --json" for a healthy cluster of Restate 1.7.12.
const threeNodes = `{
"nodes": [
	{"plain_node_id":"N1","state":"alive","storage_state":"read-write","metadata_server_state":"member"},
	{"plain_node_id":"N3","state":"alive","storage_state":"read-write","metadata_server_state":"member"},
	{"plain_node_id":"N2","state":"alive","storage_state":"read-write","metadata_server_state":"member"}],
"logs": [{"kind":"replicated","replication":"{node: 2}","nodeset":"[N1, N3, N2]"}],
"replicas": [{"plain_node_id":"N1","effective_mode":"Leader","replay_status":"active"}` + follower + `]}`

const follower = `,{"plain_node_id":"N3","effective_mode":"Follower","replay_status":"active"}`

func parseStatus(t *testing.T, text string) (status restateStatus) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		t.Fatal(err)
	}
	return status
}

func TestRestateCheckReturnsThePartitionLeader(t *testing.T) {
	if leader, err := parseStatus(t, threeNodes).check(3); leader != "N1" || err != nil {
		t.Errorf("got %q and error %v, want N1", leader, err)
	}
}

func TestRestateCheckRejectsUnequalFaultTolerance(t *testing.T) {
	for _, c := range []struct{ name, from, to, want string }{
		{"extra node", `"nodes": [`, `"nodes": [{},`, "4 nodes"},
		{"dead node", "alive", "dead", "State:dead"},
		{"log server that is not ready", "read-write", "provisioning", "LogServer:provisioning"},
		{"metadata server without a vote", "member", "standby", "MetadataServer:standby"},
		{"no log", `"logs"`, `"other"`, "0 logs"},
		{"local log", "replicated", "local", "Kind:local"},
		{"too few log copies", "node: 2", "node: 1", "Replication:{node: 1}"},
		{"too many log copies", "node: 2", "node: 3", "Replication:{node: 3}"},
		{"small nodeset", "N1, N3, N2", "N1, N3", "Nodeset:[N1, N3]"},
		{"no follower", follower, "", "2 active replicas"},
		{"extra follower", follower, follower + follower, "2 active replicas"},
		{"lagging replica", "active", "catching_up", "Status:catching_up"},
		{"no leader", "Leader", "Follower", "one leader"},
		{"two leaders", "Follower", "Leader", "one leader"},
	} {
		_, err := parseStatus(t, strings.Replace(threeNodes, c.from, c.to, 1)).check(3)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got error %v, want an error with %q", c.name, err, c.want)
		}
	}
}
