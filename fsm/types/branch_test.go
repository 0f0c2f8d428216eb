package types

import "testing"

func TestIndependentBranches(t *testing.T) {
	const failure = 5
	in := func(path ...BranchLevel) Branch { return Branch{Known: true, Path: path} }
	first, second := BranchLevel{ID: 1, Item: 1}, BranchLevel{ID: 1, Item: 2, StartedAfter: failure}
	late := BranchLevel{ID: 2, OpenedAfter: failure}
	for _, c := range []struct {
		name         string
		call, failed Branch
		want         bool
	}{
		{"another item that started later", in(second), in(first), true},
		{"a later branch of another item", in(second, late), in(first), true},
		{"another item of a nested batch", in(first, second), in(first, first), true},
		{"an earlier branch beside the main branch", in(first), in(), true},
		{"the same item", in(first), in(first), false},
		{"the enclosing branch", in(), in(first), false},
		{"a later branch", in(late), in(first), false},
		{"a later branch of the same item", in(first, late), in(first), false},
		{"an unknown branch", Branch{}, in(first), false},
		{"a failure in an unknown branch", in(first), Branch{}, false},
		{"a joined branch", Branch{Known: true, Path: []BranchLevel{second}, Joined: true}, in(first), false},
		{"a branch that has seen the failure", Branch{Known: true, Path: []BranchLevel{second}, SeenFailure: failure}, in(first), false},
	} {
		if got := c.call.IndependentOf(c.failed, failure); got != c.want {
			t.Errorf("%s: got independent = %t, want %t", c.name, got, c.want)
		}
	}
}
