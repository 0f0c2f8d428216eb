package main

import (
	"errors"

	pawl "github.com/pawlhq/pawl/sdk"
)

type money struct {
	Cents int `json:"cents"`
}

// withdrawal is the input of the function teller.
type withdrawal struct {
	Order, Entity, Method string
	Program, After        *node
	Races, Catches        bool
}

var accounts = map[string]*pawl.Entity[money]{
	"account":        pawl.NewEntity[money]("account"),
	"strict_account": pawl.NewStrictEntity[money]("strict_account"),
}

func declareAccounts() (list []pawl.Declaration) {
	for _, e := range accounts {
		list = append(list, pawl.NewMethod(e, "withdraw", withdraw), pawl.NewMethod(e, "timed_withdraw", withdraw), pawl.NewMethod(e, "deposit", deposit))
	}
	for _, name := range []string{"teller", "timed_teller"} {
		list = append(list, pawl.NewFunction(name, teller), pawl.NewFunction("strict_"+name, teller, pawl.StrictFunction()))
	}
	return list
}

func teller(c *pawl.Context, in withdrawal) (v value, err error) {
	call := func(c *pawl.Context) (value, error) {
		return pawl.RemoteMethod[input, value](accounts[in.Entity], in.Method).On(in.Order).Call(c, input{Order: in.Order, Program: in.Program})
	}
	if in.Races {
		_, _, err = pawl.Race(c, call, func(c *pawl.Context) (value, error) { return pawl.WaitFor[value](c, "stop") })
	} else {
		_, err = call(c)
	}
	if caught := in.Catches && (errors.Is(err, pawl.ErrStepFailed) || errors.Is(err, pawl.ErrTimedOut)); err != nil && !caught {
		return v, err
	}
	return runBlock(c, in.Order, "", in.After)
}

func withdraw(c *pawl.Context, state *money, in input) (v value, err error) {
	for _, n := range in.Program.Body {
		receiver := pawl.RemoteMethod[money, money](accounts["account"], "deposit").On(in.Order + n.ID)
		switch n.Op {
		case "deposit":
			_, err = receiver.Call(c, money{n.N})
		case "detach":
			_, err = receiver.Detach(c, money{n.N})
		default:
			_, err = runBlock(c, in.Order, "", n)
		}
		if err != nil {
			return v, err
		}
		if n.Op != "sleep" {
			state.Cents -= n.N
		}
	}
	return v, nil
}

func deposit(_ *pawl.Context, state *money, in money) (money, error) {
	state.Cents += in.Cents
	return *state, nil
}
