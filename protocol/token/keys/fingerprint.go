package keys

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
)

// Fingerprint names a key without revealing it: 16 hexadecimal digits, followed by @ and the key's id if it has one.
// For a public key, the digits begin the SHA-256 of its DER form.
func (k Key) Fingerprint() string {
	digest := sha256.New()
	if secret, ok := k.Material.([]byte); ok {
		// HMAC replaces a long key by its hash, so the plain hash of a secret would be a part of the key itself.
		digest = hmac.New(sha256.New, secret)
		digest.Write([]byte("barrage key fingerprint"))
	} else {
		der, _ := x509.MarshalPKIXPublicKey(k.Material) // it supports the keys of all our algorithms
		digest.Write(der)
	}

	fingerprint := fmt.Sprintf("%.8x", digest.Sum(nil))
	if k.ID != "" {
		fingerprint += "@" + k.ID
	}
	return fingerprint
}
