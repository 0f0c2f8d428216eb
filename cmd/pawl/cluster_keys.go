package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// printMembers prints the member table of the cluster status within 80 columns. "pawl cluster members" shows
// the full ids and the peer addresses.
func printMembers(cmd *cobra.Command, members []*apiv1.Member) error {
	t := newTable(cmd.OutOrStdout(), "NODE", "ROLE", "ALIVE", "CLIENT", "APPLIED", "DISK FREE")
	for _, m := range members {
		t.row(cmp.Or(m.Name, m.NodeId), role(m), yesNo(m.Alive), m.ClientAddress, fmt.Sprint(m.Applied), room(m))
	}
	return t.flush()
}

// printKeysOfMembers lists the keys of each member, unless all have the same keys in the same order.
func printKeysOfMembers(cmd *cobra.Command, members []*apiv1.Member) error {
	if !slices.ContainsFunc(members, func(m *apiv1.Member) bool { return !slices.Equal(m.KeyIds, members[0].KeyIds) }) {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	t := newTable(cmd.OutOrStdout(), "NODE", "KEYS")
	for _, m := range members {
		t.row(cmp.Or(m.Name, m.NodeId), cmp.Or(strings.Join(m.KeyIds, ","), "-"))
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
