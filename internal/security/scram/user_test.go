package scram

import (
	"encoding/base64"
	"strings"
	"testing"
)

func TestParseUser(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		u, err := ParseUser(text)
		got := u.Name + " " + base64.StdEncoding.EncodeToString(u.StoredKey)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) || strings.Contains(got, "pencil") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	const ofRFC7677 = "user WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY="
	f(`SCRAM-SHA-256=[name=user,password="pencil",salt=W22ZaJ0SNY7soEsUEjb6gQ==]`, ofRFC7677)
	f(` SCRAM-SHA-256=[name="user",saltedpassword=xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=,salt=W22ZaJ0SNY7soEsUEjb6gQ]`, ofRFC7677)
	f(`SCRAM-SHA-512=[name=",password=pencil,iterations=16384]`, `" `)
	f(`SCRAM-SHA-256=[name="a,b=,",password="my,pencil=1",iterations=4096]`, "a,b=, ")
	f(`SCRAM-SHA-1=[name=a,password=pencil]`, "want SCRAM")
	f(`SCRAM-SHA-256=[name=a,password=pencil`, "want SCRAM")
	f(`SCRAM-SHA-256=[name=a,password=my,pencil=1]`, "item 3")
	f(`SCRAM-SHA-256=[password=pencil]`, "want a name")
	f(`SCRAM-SHA-256=[name=a,password=pencil,iterations=4095]`, "iterations")
	f(`SCRAM-SHA-256=[name=a,password=pencil,salt=?]`, "salt and")
	f(`SCRAM-SHA-256=[name=a,saltedpassword=pencil]`, "want a password")
	f(`SCRAM-SHA-256=[name=a,saltedpassword=pencil,salt=W22Z]`, "the salted password has 4 bytes")
}
