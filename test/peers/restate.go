package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/test/peers/go/load"
)

// restateBinary returns the path of restate-server or restatectl in its npm package.
func restateBinary(name string) string {
	arch := strings.Replace(runtime.GOARCH, "amd64", "x64", 1)
	return "typescript/node_modules/@restatedev/" + name + "-" + runtime.GOOS + "-" + arch + "/bin/" + name
}

// startRestate starts a cluster with the settings in restate.toml, and waits until its status passes the check.
// It returns the addresses of the partition leader, so that no request needs to be forwarded.
func (s *servers) startRestate(ctx context.Context, nodes int) (load.Settings, error) {
	addresses, err := ports.Free(3*nodes + 1)
	if err != nil {
		return load.Settings{}, err
	}
	fabric, ingress, admin, endpoint := addresses[:nodes], addresses[nodes:], addresses[2*nodes:], addresses[3*nodes]
	byNode := map[string]load.Settings{}
	for i := range nodes {
		id := fmt.Sprint("N", i+1)
		cmd := command(ctx, restateBinary("restate-server"), "--config-file", "restate.toml", "--base-dir", filepath.Join(s.dir, id), "--no-logo")
		cmd.Env = append(os.Environ(),
			"RESTATE_NODE_NAME="+id,
			fmt.Sprint("RESTATE_FORCE_NODE_ID=", i+1),
			fmt.Sprint("RESTATE_AUTO_PROVISION=", i == 0),
			fmt.Sprint("RESTATE_DEFAULT_REPLICATION=", majority(nodes)),
			`RESTATE_METADATA_CLIENT__ADDRESSES=["http://`+fabric[0]+`"]`,
			"RESTATE_BIND_ADDRESS="+fabric[i],
			"RESTATE_INGRESS__BIND_ADDRESS="+ingress[i],
			"RESTATE_ADMIN__BIND_ADDRESS="+admin[i])
		if err := s.start("restate-"+id, cmd); err != nil {
			return load.Settings{}, err
		}
		byNode[id] = load.Settings{Address: "http://" + ingress[i], Admin: "http://" + admin[i], Endpoint: endpoint}
	}
	var leader string
	s.verify = func(ctx context.Context) error {
		current, err := checkRestate(ctx, fabric[0], nodes)
		if err == nil && current != leader {
			return fmt.Errorf("the partition leader changed from %s to %s", leader, current)
		}
		return errors.Join(err, s.checkRunning())
	}
	err = s.await(ctx, func() (err error) {
		for id, node := range byNode {
			if !fleet.Responds(ctx, node.Admin+"/health") || !fleet.Responds(ctx, node.Address+"/restate/health") {
				return fmt.Errorf("node %s fails its health check", id)
			}
		}
		leader, err = checkRestate(ctx, fabric[0], nodes)
		return err
	})
	return byNode[leader], err
}

// checkRestate reads the status of the cluster from the node at address, checks it, and returns the partition leader.
func checkRestate(ctx context.Context, address string, nodes int) (leader string, err error) {
	query := func(table string, rows any) error {
		out, err := output(command(ctx, restateBinary("restatectl"), "--address", "http://"+address, "sql", "--json", "select * from "+table))
		if err == nil {
			err = json.Unmarshal([]byte(out), rows)
		}
		if err != nil {
			return fmt.Errorf("query %s: %w", table, err)
		}
		return nil
	}
	var status restateStatus
	err = errors.Join(query("nodes", &status.Nodes), query("logs_tail_segments", &status.Logs), query("partition_state", &status.Replicas))
	if err != nil {
		return "", err
	}
	return status.check(nodes)
}
