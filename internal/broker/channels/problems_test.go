package channels

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/security/tlsconf"
)

func TestValidityProblems(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := certs.NewCA("issuer")
	must(err)
	now := time.Now()
	cert, key, err := ca.Issue(certs.Leaf{Name: "broker", NotAfter: now.AddDate(200, 0, 0)})
	must(err)
	inline := func(pem []byte) string { return strings.ReplaceAll(string(pem), "\n", `\n`) }
	c, err := config.ParseClient(strings.NewReader("ssl.keystore.type=PEM\nssl.truststore.type=PEM\nssl.keystore.key="+inline(key)+
		"\nssl.keystore.certificate.chain="+inline(cert)+"\nssl.truststore.certificates="+inline(ca.CertPEM())), "test")
	must(err)
	stores, err := tlsconf.Load(tlsconf.Options{Config: c, InterBroker: true})
	must(err)
	ch := &Channel{Name: "SSL"}
	ch.TLS.Store(stores)

	for years, want := range map[int][]string{-1: {"is not valid before"}, 0: nil, 100: {`the CA "CN=issuer`}, 201: {"certificate of listener SSL expired", "the CA"}} {
		got := ch.validityProblems(now.AddDate(years, 0, 0))
		ok := len(got) == len(want)
		for i := 0; ok && i < len(want); i++ {
			ok = strings.Contains(got[i].Cause, want[i])
		}
		if !ok {
			t.Errorf("in %d years: got %+v, want %q", years, got, want)
		}
	}
	if end := ch.expiry(); !end.Equal(stores.LastCA().NotAfter) {
		t.Errorf("the listener's expiry is %v, but its CA expires earlier", end)
	}
}
