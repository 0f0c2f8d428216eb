package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// printMembers prints the member table of the cluster status. It has a column for keys if any member has one.
func printMembers(cmd *cobra.Command, members []*apiv1.Member) error {
	header := []string{"NODE", "ROLE", "ALIVE", "CLIENT", "PEER", "APPLIED", "DISK FREE", "KEYS"}
	if !anyHasKey(members) {
		header = header[:len(header)-1]
	}
	t := newTable(cmd.OutOrStdout(), header...)
	for _, m := range members {
		row := []string{m.NodeId, role(m), yesNo(m.Alive), m.ClientAddress, m.PeerAddress, fmt.Sprint(m.Applied), room(m), strings.Join(m.KeyIds, ",")}
		t.row(row[:len(header)]...)
	}
	return t.flush()
}

// printClusterKeys says whether the cluster requires its key, and which keys can be retired.
func printClusterKeys(cmd *cobra.Command, st *apiv1.ClusterStatusResponse) error {
	if !anyHasKey(st.Members) {
		return nil
	}
	out := cmd.OutOrStdout()
	if !st.KeyRequired {
		fmt.Fprintln(out, "\ncluster key: not required until every node is up and has the same --keys")
		return nil
	}
	fmt.Fprint(out, "\ncluster key: required\n\n")
	t := newTable(out, "KEY", "NODES", "IN USE")
	for _, k := range st.ClusterKeys {
		holders := 0
		for _, m := range st.Members {
			if slices.Contains(m.KeyIds, k.Id) {
				holders++
			}
		}
		use := "no, safe to retire"
		if len(k.InUse) > 0 {
			use = strings.Join(k.InUse, "; ")
		}
		t.row(k.Id, fmt.Sprintf("%d of %d", holders, len(st.Members)), use)
	}
	return t.flush()
}

func anyHasKey(members []*apiv1.Member) bool {
	return slices.ContainsFunc(members, func(m *apiv1.Member) bool { return len(m.KeyIds) > 0 })
}
