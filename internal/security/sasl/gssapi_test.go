package sasl

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/security/sasl/kerberos"
)

const gssapiKey = listener + "gssapi." + jaasKey

func krb5Entry(name string) string {
	return `com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=keytab principal="` + name + `@R";`
}

// run starts a program that is stopped when the test ends.
func run(t *testing.T, args ...string) (io.Writer, *bufio.Reader) {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	in, out := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	return in, bufio.NewReader(out)
}

// startKDC starts a KDC for the realm R in a new working directory and returns its address.
func startKDC(t *testing.T, cipher string) string {
	dir, l := t.TempDir(), must(net.Listen("tcp", "127.0.0.1:0"))
	l.Close()
	t.Chdir(dir)
	t.Setenv("KRB5_CONFIG", dir+"/krb5.conf")
	os.WriteFile("krb5.conf", fmt.Appendf(nil, `[libdefaults]
		default_realm = R
		dns_canonicalize_hostname = false
		[realms]
		R = {
			kdc = %[1]s
			kdc_listen = %[1]s
			kdc_tcp_listen = %[1]s
			database_name = %[2]s/db
			key_stash_file = %[2]s/stash
			supported_enctypes = %[3]s:normal
		}
		`, l.Addr(), dir, cipher), 0o600)
	if out, err := exec.Command("sh", "-ec", `kdb5_util create -s -P master
		for name in alice kafka/localhost; do kadmin.local addprinc -randkey +requires_preauth $name; kadmin.local ktadd -k keytab $name; done`).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	_, out := run(t, "krb5kdc", "-n")
	wantPart(t, must(out.ReadString('\n')), "starting")
	return l.Addr().String()
}

// TestGSSAPIWithPeers needs a JDK and MIT's KDC (Debian: krb5-kdc, krb5-admin-server).
func TestGSSAPIWithPeers(t *testing.T) {
	for _, program := range []string{"krb5kdc", "kadmin.local", "javac"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("no", program)
		}
	}
	peer := must(os.Getwd()) + "/testdata/Peer.java"
	for _, cipher := range []string{"aes256-sha1", "aes128-sha1", "aes256-sha2", "aes128-sha2"} {
		t.Run(cipher, func(t *testing.T) {
			dials, kdcs := 0, "gregor.sasl.kerberos.kdc=127.0.0.1:1,"+startKDC(t, cipher)
			w := Env{ReadFile: os.ReadFile, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				dials++
				return new(net.Dialer).DialContext(ctx, network, address)
			}}
			s := start(t, options(t, gssapiName, gssapiKey+"="+krb5Entry("kafka/localhost")))
			m := must(NewClient(channel(t, nil, gssapiKey+"="+krb5Entry("alice"), "sasl.kerberos.service.name=kafka", kdcs), gssapiName, w))
			authenticate(t, s, m, "User:alice")
			_, first, _ := m.Authenticate(t.Context(), "localhost")
			wantEqual(t, say(t, s.Begin(gssapiName), string(first), "no proof"), "malformed Kerberos data|")
			wantPart(t, say(t, s.Begin(gssapiName), string(first)), "replay")
			wantEqual(t, dials, 4) // the ticket was fetched only once
			_, _, err := m.Authenticate(t.Context(), "other:9092")
			wantPart(t, err, "KDC_ERR_S_PRINCIPAL_UNKNOWN")
			talkToJava(t, peer, s, m)
		})
	}
}

func talkToJava(t *testing.T, peer string, s *Server, m franzsasl.Mechanism) {
	os.WriteFile("jaas", fmt.Appendf(nil, "com.sun.security.jgss.initiate {%s}; com.sun.security.jgss.accept {%s};", krb5Entry("alice"), krb5Entry("kafka/localhost")), 0o600)
	in, out := run(t, "java", "-Djava.security.krb5.conf=krb5.conf", "-Djava.security.auth.login.config=jaas", "-Djavax.security.auth.useSubjectCredsOnly=false", peer)
	read := func() []byte {
		line := must(out.ReadString('\n'))
		token, err := base64.StdEncoding.DecodeString(line)
		if err != nil {
			t.Fatal(line)
		}
		return token
	}
	for _, challenges := range []int{1, 2} {
		e := s.Begin(gssapiName)
		for range challenges {
			fmt.Fprintln(in, encode([]byte(say(t, e, string(read())))))
		}
		wantEqual(t, say(t, e, string(read())), "User:alice")
		fmt.Fprintln(in)
	}
	session, token, err := m.Authenticate(t.Context(), "localhost:9092")
	for done := false; !done && err == nil; done, token, err = session.Challenge(read()) {
		fmt.Fprintln(in, encode(token))
	}
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, string(read()), "alice@R")
}

func TestGSSAPIIsStatic(t *testing.T) {
	for key, value := range map[string]string{gssapiKey: strings.Replace(krb5Entry("kafka"), "=keytab", "=other", 1), kerberos.RulesKey: "RULE:[1:admin]"} {
		c := channel(t, map[string]string{key: value}, gssapiKey+"="+krb5Entry("kafka"))
		_, err := NewServer(t.Context(), Options{Config: c, Env: Env{ReadFile: os.ReadFile}})
		wantPart(t, err, "open keytab")
		wantPart(t, checkStaticKerberos(c.OfMechanism(gssapiName)), key+": GSSAPI settings cannot be changed dynamically; set them in server.properties and restart the node")
	}
}
