package tlsconf

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
)

const duke = "CN=Duke,OU=Users,O=a/b"

// answersOfKafka returns what testdata/Names.java has found.
func answersOfKafka(t testing.TB, kind string) map[string]string {
	answers := map[string]string{}
	for line := range strings.SplitSeq(string(must(os.ReadFile("testdata/names.tsv"))), "\n") {
		if row := strings.Split(line, "\t"); row[0] == kind {
			answers[row[1]] = row[2]
		}
	}
	if len(answers) == 0 {
		t.Fatal("no answers")
	}
	return answers
}

func TestDN(t *testing.T) {
	for der, want := range answersOfKafka(t, "dn") {
		if got, err := formatDN(must(hex.DecodeString(der))); got != want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
}

func mapped(text, dn string) string {
	list, err := parseRules(text)
	if err != nil {
		return "(invalid)"
	}
	if name, ok := list.apply(dn); ok {
		return name
	}
	return "(none)"
}

func TestRules(t *testing.T) {
	for text, want := range answersOfKafka(t, "rules") {
		if got := mapped(text, duke); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	for _, onlyJava := range []string{`(?!a).*`, `(a)\1`, `a*+`, `[a-z&&b]`, `x[a[b]]`} {
		_, err := parseRules("RULE:" + onlyJava + "/x/")
		contains(t, err, "not supported")
	}
}

// A DEFAULT at the end changes the answer only where there was none.
func FuzzRules(f *testing.F) {
	for text := range answersOfKafka(f, "rules") {
		f.Add(text, duke)
	}
	f.Fuzz(func(t *testing.T, text, dn string) {
		list, err := parseRules(text)
		if err != nil {
			return
		}
		want, ok := list.apply(dn)
		if !ok {
			want = dn
		}
		if got := mapped(text+",DEFAULT", dn); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// No value can pass for a further attribute.
func FuzzDN(f *testing.F) {
	for der := range answersOfKafka(f, "dn") {
		f.Add(must(hex.DecodeString(der)))
	}
	escaped := regexp.MustCompile(`\\.`)
	f.Fuzz(func(t *testing.T, der []byte) {
		dn, err := formatDN(der)
		if err != nil {
			return
		}
		var sets []attributeSET
		must(asn1.Unmarshal(der, &sets))
		want := 0
		for _, set := range sets {
			want += len(set)
		}
		if got := strings.Count(escaped.ReplaceAllString(dn, ""), "="); got != want {
			t.Errorf("%q: got %d attributes, want %d", dn, got, want)
		}
	})
}

func TestHostWithZone(t *testing.T) {
	chain := []*x509.Certificate{{IPAddresses: []net.IP{net.ParseIP("fe80::1")}}}
	for host, want := range map[string]bool{"fe80::1%eth0": true, "fe80::1": true, "fe80::2%eth0": false} {
		if err := verifyHost(chain, host); (err == nil) != want {
			t.Errorf("%s: got %v", host, err)
		}
	}
}
