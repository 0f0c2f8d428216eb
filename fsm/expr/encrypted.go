package expr

import (
	"bytes"
	"strings"
)

// An encrypted reference is a secret reference whose name contains the encrypted value: enc:KEY:CIPHERTEXT. It always
// resolves to the text that it replaced. It has the escapes of every other reference, so data cannot imitate it.

// EncryptedPrefix starts the names of encrypted references and of their keys. No stored secret can have such a name.
const EncryptedPrefix = "enc:"

const (
	secretsPath     = "workflow.secrets."
	encryptedBegins = nameBegins + secretsPath + EncryptedPrefix
)

// EncryptedName returns the name of an encrypted reference. The ciphertext must be in unpadded base64url.
func EncryptedName(key, ciphertext string) string { return key + ":" + ciphertext }

// SplitEncryptedName is the inverse of EncryptedName. It returns false for any other name.
func SplitEncryptedName(name string) (key, ciphertext string, ok bool) {
	i := strings.LastIndexByte(name, ':')
	if !strings.HasPrefix(name, EncryptedPrefix) || i < len(EncryptedPrefix) {
		return "", "", false
	}
	return name[:i], name[i+1:], true
}

// HasEncrypted reports whether raw contains an encrypted reference.
func HasEncrypted(raw []byte) bool { return findEscape(raw, 0, encryptedBegins) >= 0 }

// EncryptedNames returns the names of the encrypted references in raw, except for those with a path after the name.
func EncryptedNames(raw []byte) (names []string) {
	fillEncrypted(raw, func(name string) (string, bool) {
		names = append(names, name)
		return "", true
	})
	return names
}

// HasReference reports whether raw contains a reference to a secret, encrypted or not.
func HasReference(raw []byte) bool { return findEscape(raw, 0, nameBegins) >= 0 }

// HideEncrypted returns raw with *** in place of each encrypted reference.
func HideEncrypted(raw []byte) []byte {
	return mapEncrypted(raw, unchanged, func([]byte) []byte { return []byte("***") })
}

// OnlyEncrypted is Normal, except that it preserves encrypted references. All other references become plain text.
func OnlyEncrypted(raw []byte) []byte { return mapEncrypted(raw, Normal, unchanged) }

// Reference returns the reference to a secret in the form that AppendNamed accepts.
func Reference(name string) string { return SecretName(secretsPath + name) }

// UnquoteExact decodes a valid JSON string. It keeps unpaired surrogates, so AppendString restores a canonical string exactly.
func UnquoteExact(quoted []byte) string { return unquote(quoted) }

// fillEncrypted resolves encrypted references in strings and in object keys. It skips those with a path after the name.
func fillEncrypted(raw []byte, get func(name string) (string, bool)) []byte {
	return mapEncrypted(raw, unchanged, func(reference []byte) []byte {
		name := reference[len(nameBegins)+len(secretsPath) : len(reference)-len(nameEnds)]
		if bytes.ContainsAny(name, `.[\`) {
			return reference
		}
		value, _ := get(string(name))
		quoted := AppendString(nil, value)
		return quoted[1 : len(quoted)-1]
	})
}

// mapEncrypted passes each encrypted reference through reference, and the bytes between them through other.
func mapEncrypted(raw []byte, other, reference func([]byte) []byte) []byte {
	var out []byte
	for done := 0; ; {
		begin, end := findEscape(raw, done, encryptedBegins), -1
		if begin >= 0 {
			end = findEscape(raw, begin, nameEnds)
		}
		switch {
		case end < 0 && done == 0:
			return other(raw)
		case end < 0:
			return append(out, other(raw[done:])...)
		}
		out = append(out, other(raw[done:begin])...)
		done = end + len(nameEnds)
		out = append(out, reference(raw[begin:done])...)
	}
}

func unchanged(b []byte) []byte { return b }
