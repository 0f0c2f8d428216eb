package main

import (
	"errors"
	"fmt"

	pawl "github.com/pawlhq/pawl/sdk"
)

func (s scope) handle(n *node) (value, error) {
	v, failure := s.choose(n, false)
	if !errors.Is(failure, pawl.ErrStepFailed) {
		return v, failure
	}
	v, err := s.choose(n, true)
	if err != nil {
		return v, err
	}
	switch n.Kind {
	case "rethrow":
		return v, failure
	case "wrap":
		return v, pawl.Terminal(fmt.Errorf("wrapped: %w", failure))
	case "collect":
		*s.collected++
	}
	return v, nil
}

func (s scope) repeat(n *node) (value, error) {
	first := &node{Op: "race", N: n.N, Body: n.Body[:1]}
	if n.Kind == "error" {
		first.Op = "seq"
	}
	if v, err := s.eval(first); !v.Abandoned && !errors.Is(err, pawl.ErrStepFailed) {
		return v, err
	}
	between, err := s.eval(n.Body[1])
	if err != nil {
		return value{}, err
	}
	for {
		if v, err := s.eval(n.Body[0]); n.Kind != "error" || !errors.Is(err, pawl.ErrStepFailed) {
			return value{Branch: 1, Parts: []value{v, between}}, err
		}
	}
}
