package transport

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestMembersAreChangedAsAsked(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	token := func(ttl int64) string {
		res, err := c.cluster.CreateToken(t.Context(), &apiv1.CreateTokenRequest{TtlSeconds: ttl})
		if err != nil {
			t.Fatal(err)
		}
		return res.Token
	}
	if token(0) != "1h0m0s" || token(90) != "1m30s" { // the test's state machine echoes the duration
		t.Errorf("a token lives for %s, and for %s where 90 s were asked", token(0), token(90))
	}
	ask := &apiv1.ChangeMemberRequest{Node: testNode.String(), Role: apiv1.MemberRole_MEMBER_ROLE_STANDBY, TakeOverSeconds: 60, DryRun: true}
	res, err := c.cluster.ChangeMember(t.Context(), ask)
	if err != nil || res.Waits != "is behind" || !strings.Contains(res.Steps[0], "Role:2") || !strings.HasSuffix(res.Steps[0], "TakeOver:60000} true") {
		t.Errorf("got %+v, %v", res, err)
	}
	for _, role := range []apiv1.MemberRole{0, 4, 257, -1} {
		ask.Role = role
		if _, err := c.cluster.ChangeMember(t.Context(), ask); err == nil || !strings.Contains(err.Error(), "role") {
			t.Errorf("role %d: got %v", role, err)
		}
	}
}

func TestResizePassesItsOptions(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	res, err := c.cluster.Resize(t.Context(), &apiv1.ResizeClusterRequest{Size: 3, RequireVoters: true})
	if err != nil || res.PreviousSize != 5 || res.Removed[0] != testNode.String() || res.Steps[0] != "{Size:3 DryRun:false RequireVoters:true}" {
		t.Errorf("got %+v, %v", res, err)
	}
}
