package pawl

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

const (
	oldPayloadKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	newPayloadKey = "ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8="
	// documentedValue is the test vector of docs/payload-encryption.md, which Node produced.
	documentedValue = "pawl:enc:v1:71f4cec1:ERKKBHSmKELbuTLE5hFgE877tDxIsPjpPGSVOR2GYvGHyuvP24vKW1d-eITlAur3CoU"
)

type card struct {
	Number string `json:"number"`
}

func payloadKeys(t testing.TB, text string) *PayloadKeys {
	t.Helper()
	keys, err := ParsePayloadKeys(text)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSealedValueSurvivesJSONAndKeyRotation(t *testing.T) {
	type order struct{ Card, Spare Sealed[card] }
	old, rotated := payloadKeys(t, oldPayloadKey), payloadKeys(t, newPayloadKey+" # 2027\r\n"+oldPayloadKey)
	sealed, err := Encrypt(old, card{"4242 4242"})
	text, _ := object(order{Card: sealed})
	var got order
	if err = errors.Join(err, fit(text, &got)); err != nil || strings.Contains(text, "4242 4242") || !got.Spare.IsZero() {
		t.Fatalf("got %s, %v; want one encrypted value", text, err)
	}
	for _, s := range []Sealed[card]{got.Card, {documentedValue}} {
		if value, err := s.Decrypt(rotated); err != nil || value.Number != "4242 4242" {
			t.Errorf("got %v, %v; want the card", value, err)
		}
	}
	if again, _ := Encrypt(old, card{"4242 4242"}); again == sealed {
		t.Error("two ciphertexts of one value are equal")
	}
	newer, _ := Encrypt(rotated, card{})
	if _, err := newer.Decrypt(old); !errors.Is(err, ErrUnknownPayloadKey) || !strings.Contains(err.Error(), newer.KeyID()) {
		t.Errorf("got %v, want an unknown key and its id", err)
	}
}

func TestSealedErrorsRevealNoPlaintext(t *testing.T) {
	keys := payloadKeys(t, oldPayloadKey)
	number, _ := Encrypt(keys, 4242.5)
	_, misfit := Sealed[int](number).Decrypt(keys)
	_, missing := Sealed[int]{}.Decrypt(keys)
	_, withoutKeys := Encrypt(nil, 4242)
	_, shortKey := ParsePayloadKeys("4242")
	_, noKey := ParsePayloadKeys("# 4242")
	errs := []error{misfit, missing, withoutKeys, shortKey, noKey}
	for _, plain := range []string{`"4242"`, `4242`, `{"number":"4242"}`, `""`, `"pawl:enc:v1:4242xxxx:"`} {
		errs = append(errs, json.Unmarshal([]byte(plain), new(Sealed[card])))
	}
	for i, err := range errs {
		if err == nil || strings.Contains(err.Error(), "4242") {
			t.Errorf("case %d: got %v, want an error without the value", i, err)
		}
	}
}

func FuzzSealed(f *testing.F) {
	keys := payloadKeys(f, oldPayloadKey)
	f.Add(documentedValue)
	for i := range len(documentedValue) {
		f.Add(documentedValue[:i])
		f.Add(documentedValue[:i] + "B" + documentedValue[i+1:])
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParsePayloadKeys(text)
		var s Sealed[card]
		if literal, _ := json.Marshal(text); json.Unmarshal(literal, &s) != nil {
			return
		}
		// The base64 decoder skips line breaks.
		unchanged := strings.NewReplacer("\r", "", "\n", "").Replace(text) == documentedValue
		if _, err := s.Decrypt(keys); err == nil && !unchanged {
			t.Errorf("the modified value %q was decrypted", text)
		}
	})
}
