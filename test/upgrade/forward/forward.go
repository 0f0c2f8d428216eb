// Package forward declares the forward-only functions of the upgrade test. It must compile with every SDK since 0.6.0.
// main.py and main.mjs declare the same functions. Recorded executions replay this code, so do not change its calls.
package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	pawl "github.com/pawlhq/pawl/sdk"
)

type input struct {
	Order string `json:"order"`
}

// Declarations returns the functions and their steps. Each step sends a request to the provider's URL.
func Declarations(provider string) []pawl.Declaration {
	release := newStep(provider, "release", pawl.Retries(1))
	reserve := newStep(provider, "reserve", pawl.CompensatedBy(release))
	charge := newStep(provider, "charge", pawl.Retries(0))
	ship := newStep(provider, "ship", pawl.Retries(1))
	payment := pawl.NewDurable("go_payment", func(c *pawl.Context, in input) (string, error) { return charge.Call(c, in) })

	type parcel struct{ Shipments int }
	dispatch := pawl.NewMethod(pawl.NewEntity[parcel]("go_parcel"), "dispatch", func(c *pawl.Context, p *parcel, in input) (string, error) {
		p.Shipments++
		label, err := ship.Call(c, in)
		return fmt.Sprint(label, " ", p.Shipments), err
	}, pawl.Rules("0.6"))

	checkout := pawl.NewDurable("go_checkout", func(c *pawl.Context, in input) (string, error) {
		reserve.Must(c, in)
		receipt, err := payment.WithKey(in.Order).Call(c, in)
		if err != nil {
			return "", err
		}
		if _, err := pawl.WaitFor[bool](c, "packed"); err != nil {
			return "", err
		}
		label, err := dispatch.On(in.Order).Call(c, in)
		return receipt + " " + label, err
	})
	renewal := pawl.NewDurable("go_renewal", func(c *pawl.Context, in input) (string, error) {
		receipt, err := charge.OnError(pawl.Raise).Call(c, in)
		if _, failed := errors.AsType[*pawl.CallError](err); failed {
			return "", pawl.ContinueWith(in)
		}
		return receipt, err
	})
	return []pawl.Declaration{release, reserve, charge, ship, payment, dispatch, checkout, renewal}
}

func newStep(provider, name string, opts ...pawl.StepOption) *pawl.Step[input, string] {
	return pawl.NewStep("go_"+name, func(ctx context.Context, in input) (string, error) {
		attempt, _ := pawl.AttemptOf(ctx)
		res, err := http.PostForm(provider+"/"+name, url.Values{"order": {in.Order}, "key": {attempt.IdempotencyKey}, "undoes": {attempt.CompensatedKey}})
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return "", errors.New(res.Status)
		}
		body, err := io.ReadAll(res.Body)
		return string(body), err
	}, opts...)
}
