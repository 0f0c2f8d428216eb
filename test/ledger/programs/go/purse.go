package main

import (
	"encoding/json"

	pawl "github.com/pawlhq/pawl/sdk"
)

type addition struct {
	Order   string
	Cents   int
	Program *node
}

// view is the state that a call has found, in a form that is the same for all releases.
type view struct {
	Release     string
	Cents, Tips int
	Ages, Tags  []int
}

type line struct {
	ID  int `json:"id"`
	Age int `json:"age"`
}

type taggedLine struct {
	line
	Tag int `json:"tag"`
}

// baseFields has the fields of the first release, except its amount.
type baseFields struct {
	Lines []line `json:"lines"`
}

func (f *baseFields) update(v *view, _ int) {
	for i, l := range f.Lines {
		v.Ages = append(v.Ages, l.Age)
		f.Lines[i].Age++
	}
	f.Lines = append(f.Lines, line{ID: len(f.Lines)})
}

// addedFields has one more field at the top level, and one more in each line.
type addedFields struct {
	Tips  int          `json:"tips"`
	Lines []taggedLine `json:"lines"`
}

func (f *addedFields) update(v *view, cents int) {
	for i, l := range f.Lines {
		v.Ages, v.Tags = append(v.Ages, l.Age), append(v.Tags, l.Tag)
		f.Lines[i].Age++
	}
	v.Tips, f.Tips, f.Lines = f.Tips, f.Tips+1, append(f.Lines, taggedLine{line{ID: len(f.Lines)}, cents})
}

type firstPurse struct {
	baseFields
	Balance int `json:"balance"`
}

type addedPurse struct {
	addedFields
	Balance int `json:"balance"`
}

type renamedPurse struct {
	addedFields
	Cents int `json:"cents"`
}

// validatorPurse converts the old field whenever it is decoded.
type validatorPurse renamedPurse

func (p *validatorPurse) UnmarshalJSON(text []byte) error {
	if err := json.Unmarshal(text, (*renamedPurse)(p)); err != nil {
		return err
	}
	return json.Unmarshal(text, &struct{ Balance *int }{&p.Cents})
}

func purseReleases() map[string][]pawl.Declaration {
	cents := func(p *renamedPurse) *int { return &p.Cents }
	return map[string][]pawl.Declaration{
		"first":      declarePurse("first", 1, func(p *firstPurse) *int { return &p.Balance }),
		"added":      declarePurse("added", 1, func(p *addedPurse) *int { return &p.Balance }),
		"renamed":    declarePurse("renamed", 2, cents),
		"scaled":     declarePurse("scaled", 3, cents),
		"unmigrated": declarePurse("unmigrated", 1, cents),
		"validator":  declarePurse("validator", 1, func(p *validatorPurse) *int { return &p.Cents }),
	}
}

type purseState[S any] interface {
	*S
	update(v *view, cents int)
}

func declarePurse[S any, P purseState[S]](release string, version int, amount func(*S) *int) (list []pawl.Declaration) {
	scale := 1
	if version == 3 {
		scale = 10
	}
	migrate := func(state map[string]any, from int) (map[string]any, error) {
		if balance, ok := state["balance"]; ok && from < 2 {
			state["cents"] = balance
			delete(state, "balance")
		}
		cents, err := state["cents"].(json.Number).Int64()
		state["cents"] = int(cents) * scale
		return state, err
	}
	for _, e := range []*pawl.Entity[S]{pawl.NewEntity[S]("purse"), pawl.NewStrictEntity[S]("strict_purse")} {
		if version > 1 {
			e = e.WithStateVersion(version, migrate)
		}
		list = append(list, pawl.NewMethod(e, "add", func(c *pawl.Context, state *S, in addition) (view, error) {
			v := view{Release: release, Cents: *amount(state) / scale}
			*amount(state) += in.Cents * scale
			P(state).update(&v, in.Cents)
			_, err := runBlock(c, in.Order, "", in.Program)
			return v, err
		}))
	}
	return list
}
