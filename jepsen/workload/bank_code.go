package workload

import (
	"errors"
	"fmt"
	"sync"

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
	versions := [2][]pawl.Declaration{{bankClearing}, {bankClearing}}
	for _, r := range ruleSets {
		versions[0] = append(versions[0], declareBank(r, (*oldBankState).post)...)
		versions[1] = append(versions[1], declareBank(r, (*bankState).post)...)
	}
	return versions
})

func declareBank[S any](r rules, post func(*S, int) posting) []pawl.Declaration {
	account := pawl.NewEntity[S](r.name(bankAccount))
	opts := r.options()
	deposit := pawl.NewMethod(account, "deposit", func(_ *pawl.Context, s *S, m movement) (posting, error) { return post(s, m.Cents), nil }, opts...)
	reverse := pawl.NewMethod(account, "reverse", func(_ *pawl.Context, s *S, m movement) (posting, error) { return post(s, -m.Cents), nil }, opts...)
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
			// Without OnError, a forward-only method would wait for an operator after a deadlock.
			_, err = deposit.On(m.To).CompensatedBy(reverse).OnError(pawl.Raise).Call(c, m)
		}
		if err == nil && m.Cents%5 == 0 {
			return pawl.Terminal(errors.New("a planned failure"))
		}
		return err
	}
	withdraw := pawl.NewMethod(account, "withdraw", debit, opts...)
	send := pawl.NewMethod(account, "send", func(c *pawl.Context, s *S, m movement) (posting, error) {
		p, err := debit(c, s, m)
		return p, credit(c, m, err)
	}, opts...)
	transfer := pawl.NewFunction(r.name(bankTransfer), func(c *pawl.Context, m movement) (posting, error) {
		p, err := withdraw.On(m.From).CompensatedBy(deposit).Call(c, m)
		return p, credit(c, m, err)
	}, opts...)
	return []pawl.Declaration{deposit, reverse, withdraw, send, transfer}
}

// bankPolicies returns task types that never run out of retries.
func bankPolicies() []string {
	const document = `{"name":%q,"retryCount":1000,"retryLogic":"FIXED","retryDelaySeconds":0}`
	documents := []string{fmt.Sprintf(document, bankClearing.Queue())}
	for _, name := range bankDefinitions {
		for _, r := range ruleSets {
			documents = append(documents, fmt.Sprintf(document, r.name(name)+".v1"))
		}
	}
	return documents
}
