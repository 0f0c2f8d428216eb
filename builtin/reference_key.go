package builtin

import (
	"encoding/base64"
	"errors"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
)

// referencePurpose derives a reference key from the primary key. It is part of the data format.
const referencePurpose = "secret references"

// ReferenceKey returns the key for new encrypted references, and a function that returns the name of the reference for a
// text. Both are equal on all nodes with the same primary key. State stores the key like a secret, so references remain
// readable after that primary key is retired. Each namespace has its own key, so it cannot decrypt a reference of another.
func (k *Keys) ReferenceKey(n fsm.Namespace) (key fsm.ReferenceKey, encrypt func(text string) string, err error) {
	primary, err := k.primary()
	if err != nil {
		return key, nil, err
	}
	name, secret := expr.EncryptedPrefix+primary.ID().String(), primary.Derive(fsm.Scope(n, referencePurpose))
	value, err := k.Seal(name, string(secret))
	c := cipherOf(name, secret)
	return fsm.ReferenceKey{Name: name, Value: value}, func(text string) string {
		return expr.EncryptedName(name, base64.RawURLEncoding.EncodeToString(c.encrypt(name, text)))
	}, err
}

// openReference decrypts a reference key, and then the ciphertext of a reference.
func (k *Keys) openReference(key fsm.ReferenceKey, ciphertext string) (string, error) {
	secret, err := k.openSecret(key.Name, key.Value)
	if err != nil {
		return "", err
	}
	text, ok := cipherOf(key.Name, []byte(secret)).decrypt(key.Name, ciphertext, base64.RawURLEncoding)
	if !ok {
		return "", errors.New("an encrypted reference is damaged")
	}
	return text, nil
}
