// Package certs creates a certificate authority (CA) and certificates, for `gregor init`, `gregor certs` and tests.
// Keys are ECDSA P-256.
package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net/netip"
	"time"
)

// A CA signs certificates. It is immutable.
type CA struct {
	cert *x509.Certificate
	key  any

	certPEM, keyPEM []byte
}

// NewCA creates a CA with the subject CN=name that is valid for ten years.
func NewCA(name string) (*CA, error) {
	certPEM, keyPEM, err := create(&x509.Certificate{
		Subject:  pkix.Name{CommonName: name},
		NotAfter: time.Now().AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageCertSign,
		IsCA:     true, MaxPathLenZero: true,
	}, nil)
	if err != nil {
		return nil, err
	}
	return parseCA(certPEM, keyPEM)
}

func parseCA(certPEM, keyPEM []byte) (*CA, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, err
	}
	if !pair.Leaf.IsCA {
		return nil, errors.New("the certificate is not a CA certificate")
	}
	return &CA{pair.Leaf, pair.PrivateKey, certPEM, keyPEM}, nil
}

// CertPEM returns the CA's certificate, for use in a truststore.
func (ca *CA) CertPEM() []byte { return ca.certPEM }

// KeyPEM returns the CA's private key.
func (ca *CA) KeyPEM() []byte { return ca.keyPEM }

// NotAfter returns the end of the CA's validity, which also ends that of its certificates.
func (ca *CA) NotAfter() time.Time { return ca.cert.NotAfter }

// A Leaf describes a certificate that is valid for both server and client authentication.
type Leaf struct {
	Name     string    // the subject is CN=Name
	Hosts    []string  // subject alternative names: host names and IP addresses
	NotAfter time.Time // zero means one year from now; may be in the past
}

// Issue returns a new certificate and its key in PKCS#8.
func (ca *CA) Issue(l Leaf) (certPEM, keyPEM []byte, err error) {
	c := &x509.Certificate{
		Subject:     pkix.Name{CommonName: l.Name},
		NotAfter:    l.NotAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if c.NotAfter.IsZero() {
		c.NotAfter = time.Now().AddDate(1, 0, 0)
	}
	for _, host := range l.Hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			c.IPAddresses = append(c.IPAddresses, ip.AsSlice()) // drops the IPv6 zone
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return create(c, ca)
}

// create generates a key for the certificate c and signs c with the CA by. If by is nil, c is self-signed.
func create(c *x509.Certificate, by *CA) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if by == nil {
		by = &CA{cert: c, key: key}
	}
	c.BasicConstraintsValid = true
	c.NotBefore = time.Now().Add(min(0, time.Until(c.NotAfter)) - time.Hour) // allows for clock skew
	certDER, err := x509.CreateCertificate(rand.Reader, c, by.cert, key.Public(), by.key)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), err
}
