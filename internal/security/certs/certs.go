// Package certs makes a certificate authority and what it signs, for `gregor certs` and for tests. Keys are ECDSA P-256.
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

// A CA signs certificates. It never changes.
type CA struct {
	cert *x509.Certificate
	key  any

	certPEM, keyPEM []byte
}

// NewCA makes an authority with the subject CN=name, for ten years.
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
		return nil, errors.New("the certificate is not that of an authority")
	}
	return &CA{pair.Leaf, pair.PrivateKey, certPEM, keyPEM}, nil
}

// CertPEM returns what belongs into a truststore.
func (ca *CA) CertPEM() []byte { return ca.certPEM }

// A Leaf describes a certificate that serves a broker as well as a client.
type Leaf struct {
	Name     string    // the subject is CN=Name
	Hosts    []string  // names and addresses under which it may be dialled
	NotAfter time.Time // zero is in a year; it may be past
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
			c.IPAddresses = append(c.IPAddresses, ip.AsSlice()) // without its zone
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return create(c, ca)
}

// create gives c a key and has it signed, by itself if there is no authority.
func create(c *x509.Certificate, by *CA) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if by == nil {
		by = &CA{cert: c, key: key}
	}
	c.BasicConstraintsValid = true
	c.NotBefore = time.Now().Add(min(0, time.Until(c.NotAfter)) - time.Hour) // clocks differ
	certDER, err := x509.CreateCertificate(rand.Reader, c, by.cert, key.Public(), by.key)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), err
}
