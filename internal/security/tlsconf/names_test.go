package tlsconf

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
)

const duke = "CN=Duke,OU=Users,O=a/b"

// kafkaResults returns the results that testdata/Names.java recorded from Kafka's classes.
func kafkaResults(t testing.TB, kind string) map[string]string {
	results := map[string]string{}
	for line := range strings.SplitSeq(string(must(os.ReadFile("testdata/names.tsv"))), "\n") {
		if row := strings.Split(line, "\t"); row[0] == kind {
			results[row[1]] = row[2]
		}
	}
	if len(results) == 0 {
		t.Fatal("testdata/names.tsv has no results of this kind")
	}
	return results
}

func TestDN(t *testing.T) {
	for der, want := range kafkaResults(t, "dn") {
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
	if name, err := list.apply(dn); err == nil {
		return name
	}
	return "(none)"
}

func TestRules(t *testing.T) {
	for text, want := range kafkaResults(t, "rules") {
		got := mapped(text, duke)
		if list, _ := parseRules(text); list.checkUnambiguous() != nil {
			got = byReplacingAll(list[0], duke) // the results are those of Kafka 4.4
		}
		if want = cmp.Or(want, "(none)"); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	for _, onlyJava := range []string{`(?!a).*`, `(a)\1`, `a*+`, `[a-z&&b]`, `x[a[b]]`} {
		_, err := parseRules("RULE:" + onlyJava + "/x/")
		contains(t, err, "not supported")
	}
}

// Appending DEFAULT changes the result only for names that no rule matched.
func FuzzRules(f *testing.F) {
	for text := range kafkaResults(f, "rules") {
		f.Add(text, duke)
	}
	f.Fuzz(func(t *testing.T, text, dn string) {
		list, err := parseRules(text)
		if err != nil {
			return
		}
		want, err := list.apply(dn)
		if errors.Is(err, errNoRule) {
			want = dn
		} else if err != nil {
			want = "(none)"
		}
		if got := mapped(text+",DEFAULT", dn); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// An attribute value can never be mistaken for an additional attribute.
func FuzzDN(f *testing.F) {
	for der := range kafkaResults(f, "dn") {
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
