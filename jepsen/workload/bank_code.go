package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The entity type and the definitions of the bank workload.
const (
	bankAccount  = "chaos_account"
	bankDeposit  = bankAccount + ".deposit"
	bankWithdraw = bankAccount + ".withdraw"
	bankReverse  = bankAccount + ".reverse" // undoes a deposit, even if that overdraws the account
	bankSend     = bankAccount + ".send"    // a transfer that holds the lock of its source
	bankTransfer = "chaos_transfer"
)

var bankDefinitions = []string{bankDeposit, bankWithdraw, bankReverse, bankSend, bankTransfer}

// movement is the input of a transfer, or of a deposit if From is empty.
type movement struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Cents int    `json:"cents"`
}

// posting is the result of a method: its change and the resulting state. Audited is 0 if the old version ran it.
type posting struct {
	Delta   int `json:"delta"`
	Cents   int `json:"cents"`
	Audited int `json:"audited"`
}

// bankState is the state of an account. Audited counts the calls that the new version has completed.
type bankState struct {
	Cents   int `json:"cents"`
	Audited int `json:"audited"`
}

func (s *bankState) post(delta int) posting {
	s.Cents += delta
	s.Audited++
	return posting{delta, s.Cents, s.Audited}
}

// oldBankState is the state in the old version of the code, whose workers must preserve Audited.
type oldBankState struct {
	Cents int `json:"cents"`
}

func (s *oldBankState) post(delta int) posting {
	s.Cents += delta
	return posting{Delta: delta, Cents: s.Cents}
}

// bankClearing keeps an account locked for a moment after its method has changed the state.
var bankClearing = pawl.NewStep("chaos_clearing", square)

// bankVersions returns the old and the new version of the code.
var bankVersions = sync.OnceValue(func() [2][]pawl.Declaration {
	return [2][]pawl.Declaration{declareBank((*oldBankState).post), declareBank((*bankState).post)}
})

func declareBank[S any](post func(*S, int) posting) []pawl.Declaration {
	account := pawl.NewEntity[S](bankAccount)
	deposit := pawl.NewMethod(account, "deposit", func(_ *pawl.Context, s *S, m movement) (posting, error) { return post(s, m.Cents), nil })
	reverse := pawl.NewMethod(account, "reverse", func(_ *pawl.Context, s *S, m movement) (posting, error) { return post(s, -m.Cents), nil })
	debit := func(c *pawl.Context, s *S, m movement) (posting, error) {
		p := post(s, -m.Cents)
		if p.Cents < 0 { // The failure must discard the change.
			return p, pawl.Terminal(errors.New("insufficient funds"))
		}
		_, err := bankClearing.Call(c, m.Cents%10)
		return p, err
	}
	credit := func(c *pawl.Context, m movement, err error) error {
		if err == nil {
			_, err = deposit.On(m.To).CompensatedBy(reverse).Call(c, m)
		}
		if err == nil && m.Cents%5 == 0 {
			return pawl.Terminal(errors.New("a planned failure"))
		}
		return err
	}
	withdraw := pawl.NewMethod(account, "withdraw", debit)
	send := pawl.NewMethod(account, "send", func(c *pawl.Context, s *S, m movement) (posting, error) {
		p, err := debit(c, s, m)
		return p, credit(c, m, err)
	})
	transfer := pawl.NewFunction(bankTransfer, func(c *pawl.Context, m movement) (posting, error) {
		p, err := withdraw.On(m.From).CompensatedBy(deposit).Call(c, m)
		return p, credit(c, m, err)
	})
	return []pawl.Declaration{deposit, reverse, withdraw, send, transfer, bankClearing}
}

// bankPolicies returns task types that never run out of retries.
func bankPolicies() []string {
	const document = `{"name":%q,"retryCount":1000,"retryLogic":"FIXED","retryDelaySeconds":0}`
	documents := []string{fmt.Sprintf(document, bankClearing.Queue())}
	for _, name := range bankDefinitions {
		documents = append(documents, fmt.Sprintf(document, name+".v1"))
	}
	return documents
}

// registerBank creates the definitions, because the clients may start before the workers.
func registerBank(ctx context.Context, c *client) error {
	for _, name := range bankDefinitions {
		req := &apiv1.RegisterFunctionRequest{Name: name, Version: 1}
		if strings.HasPrefix(name, bankAccount) {
			req.Entity = bankAccount
		}
		if _, err := c.Functions().Register(ctx, req); err != nil {
			return err
		}
	}
	return nil
}
