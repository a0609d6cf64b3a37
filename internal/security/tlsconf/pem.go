package tlsconf

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/security/tlsconf/pkcs12"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

func (s source) parsePEM() (st store, _ error) {
	data := s.data.Reveal()
	if isBinaryStore(data) {
		return st, errors.New("the file is binary, not PEM: for a Java store, set its type to PKCS12 or JKS; convert a DER certificate with openssl x509 -inform DER")
	}
	text, err := textfile.DecodeASCII([]byte(data))
	if err != nil {
		return st, err
	}
	blocks, err := pemBlocks(string(text))
	if err != nil {
		return st, err
	}
	var keys []*pem.Block
	var chain [][]byte
	for _, b := range blocks {
		if strings.HasSuffix(b.Type, "PRIVATE KEY") {
			keys = append(keys, b)
		} else if strings.HasSuffix(b.Type, "CERTIFICATE") {
			der, distrusted := cutTrustSettings(b.Bytes)
			switch {
			case s.forKeys:
				chain = append(chain, der)
			case distrusted:
				st.skip(der, errors.New("its trust settings reject it for TLS"))
			default:
				st.trust(der)
			}
		}
	}
	if !s.forKeys {
		return st, nil
	}
	if len(keys) != 1 || len(chain) == 0 {
		return st, fmt.Errorf("a PEM keystore must contain one private key and its certificate chain, found %d keys and %d certificates", len(keys), len(chain))
	}
	e, err := s.pemEntry(keys[0], chain)
	return store{entries: []entry{e}}, err
}

// isBinaryStore reports whether data starts like JKS, JCEKS, or a SEQUENCE of more than 127 bytes.
func isBinaryStore(data string) bool {
	return strings.HasPrefix(data, jksMagic) || strings.HasPrefix(data, jceksMagic) || len(data) > 1 && data[0] == 0x30 && data[1]&0xf8 == 0x80
}

func (s source) pemEntry(key *pem.Block, chain [][]byte) (e entry, err error) {
	if e.chain, err = parseChain(chain); err != nil {
		return e, err
	}
	if key.Type != "ENCRYPTED PRIVATE KEY" {
		e.key, err = parseKey(key.Bytes)
		return e, err
	}
	encrypted, err := pkcs12.EncryptedKey(key.Bytes)
	if err == nil {
		e.key, err = s.decryptKey(s.decoder(), encrypted)
	}
	return e, err
}

func parseChain(encoded [][]byte) (chain []*x509.Certificate, _ error) {
	for i, der := range encoded {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
		chain = append(chain, cert)
	}
	return chain, nil
}

// cutTrustSettings removes the settings that follow the certificate in OpenSSL's TRUSTED CERTIFICATE. distrusted
// reports that they reject it for both TLS servers and clients, which is how system bundles list a compromised CA.
func cutTrustSettings(block []byte) (der []byte, distrusted bool) {
	var cert asn1.RawValue
	rest, err := asn1.Unmarshal(block, &cert)
	if err != nil {
		return block, false
	}
	var settings struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	_, _ = asn1.Unmarshal(rest, &settings) // usually there are none
	rejects := func(usage ...int) bool {
		return slices.ContainsFunc(settings.Rejected, asn1.ObjectIdentifier(usage).Equal)
	}
	anyUsage, servers, clients := rejects(2, 5, 29, 37, 0), rejects(1, 3, 6, 1, 5, 5, 7, 3, 1), rejects(1, 3, 6, 1, 5, 5, 7, 3, 2)
	return cert.FullBytes, anyUsage || servers && clients
}

// pemBlocks parses PEM. It differs from encoding/pem in two ways. It does not require line breaks, because continued
// lines in a properties file have none. It fails on a corrupt block instead of skipping it, because the file may be
// partly written.
func pemBlocks(text string) (blocks []*pem.Block, err error) {
	for i, part := range strings.Split(text, "-----BEGIN ")[1:] {
		kind, rest, _ := strings.Cut(part, "-----")
		body, _, ended := strings.Cut(rest, "-----END "+kind+"-----")
		if strings.Contains(body, "DEK-Info:") {
			return nil, errors.New("the key is encrypted in OpenSSL's legacy PEM format, which is not supported: convert it with openssl pkcs8 -topk8 -v2 aes256")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err != nil || !ended {
			return nil, fmt.Errorf("PEM block %d is corrupt or incomplete", i+1)
		}
		blocks = append(blocks, &pem.Block{Type: kind, Bytes: der})
	}
	return blocks, nil
}
