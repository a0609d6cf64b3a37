package tlsconf

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A store is what Java's KeyStore holds. Only the half that its source is for need be there.
type store struct {
	entries []entry
	trusted []*x509.Certificate // as in Java, the leaves of entries are among them
}

// An entry is a private key and its chain, leaf first.
type entry struct {
	key   crypto.PrivateKey
	chain []*x509.Certificate
}

func (e entry) isBroken() bool { return len(e.chain) == 0 || !belong(e.key, e.chain[0]) }

func belong(key crypto.PrivateKey, cert *x509.Certificate) bool {
	signer, signs := key.(crypto.Signer)
	public, compares := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return signs && compares && public.Equal(signer.Public())
}

// open returns a store that is fit for what the source is for.
func (s source) open() (store, error) {
	st, err := s.parse()
	switch {
	case err != nil:
	case !s.forKeys && len(st.trusted) == 0:
		err = errors.New("there is no certificate in it")
	case s.forKeys && len(st.entries) == 0:
		err = errors.New("there is no private key in it")
	case s.forKeys && slices.ContainsFunc(st.entries, entry.isBroken):
		err = errors.New("the chain must begin with the certificate of the private key")
	default:
		return st, nil
	}
	return store{}, fmt.Errorf("%s: %w", s.name, err)
}

// parse opens JKS and PKCS12 under either name, as Java does.
func (s source) parse() (store, error) {
	switch data := s.data.Reveal(); {
	case s.pem:
		return s.parsePEM()
	case strings.HasPrefix(data, "\xfe\xed\xfe\xed"):
		return s.parseJKS()
	case strings.HasPrefix(data, "\xce\xce\xce\xce"):
		return store{}, errors.New("JCEKS is not supported: convert it with keytool -importkeystore -deststoretype PKCS12")
	case strings.HasPrefix(data, "\x30"):
		return parsePKCS12([]byte(data), s.password.Reveal())
	}
	return store{}, errors.New("neither JKS nor PKCS12; a PEM file needs the store's type set to PEM")
}

// parseKey reads PKCS#8, PKCS#1 and SEC 1.
func parseKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("the private key is damaged, or none of RSA, ECDSA and Ed25519")
}
