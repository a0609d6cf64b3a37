package source

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	oauthModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "

	withSASL  = "security.protocol=SASL_PLAINTEXT "
	withPlain = withSASL + "sasl.mechanism=PLAIN sasl.jaas.config="
	withOAuth = withSASL + "sasl.mechanism=OAUTHBEARER sasl.oauthbearer.token.endpoint.url="
	withIAM   = "security.protocol=SASL_SSL sasl.mechanism=AWS_MSK_IAM "

	mskBroker = "b-1.orders.abc123.c2.kafka.eu-west-1.amazonaws.com"
)

// parseProperties parses key=value words. DIR stands for secretDir, and ~ for a space.
func parseProperties(words string) map[string]string {
	properties := map[string]string{}
	for word := range strings.FieldsSeq(words) {
		key, value, _ := strings.Cut(word, "=")
		properties[key] = strings.NewReplacer("DIR", filepath.ToSlash(secretDir), "~", " ").Replace(value)
	}
	return properties
}

func TestCheck(t *testing.T) {
	m := newMockSource(t, 0)
	m.files = map[string]string{
		"plain":      plainModule + `username="u" password="hush";`,
		"properties": "jaas=" + plainModule + `username="u" password="hush";` + "\nsecret=hush\nurl=http://issuer/token\n",
		"words":      "hush hush hush",
		"module":     "hush required;",
		"stores":     oauthModule + `ssl.keystore.location="/etc/broker.p12";`,
		"keytab":     `com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;`,
	}
	f := func(words, want string) {
		t.Helper()
		err := Check(m.options(parseProperties(words)))
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush")) {
			t.Errorf("%s: got %v, want %q and no secret", words, err, want)
		}
	}
	const literal, outside = "cannot be stored in the metadata log", "gregor.mirror.secrets.dirs; set that key"
	const client = " sasl.oauthbearer.client.credentials.client.id=c sasl.oauthbearer.client.credentials.client.secret=${file:DIR/properties:secret}"
	f("", "")
	f("security.protocol=SSL client.id=mine", "")
	f(withPlain+"${directory:DIR:plain}", "")
	f(withPlain+"${file:DIR/sub/../properties:jaas}", "")
	f(withOAuth+"file:DIR/words", "")
	f(withOAuth+"https://issuer/token"+client, "")
	f(withOAuth+"${file:DIR/properties:url}"+client, "")

	f("security.protocol=TLS", "want PLAINTEXT")
	f("gregor.sasl.jaas.file=/etc/jaas.conf", "uses only")
	f("config.providers=env", "uses only")
	f("sasl.password=hush", "unknown key")
	f(withSASL+"sasl.mechanism=PLAIN", "sasl.jaas.config is not set")
	f(withPlain+"${file:DIR/properties:other}", "has no key")
	f(withPlain+"${directory:DIR:absent}", "does not exist")

	f(withPlain+`a.PlainLoginModule~required~password="hush";`, literal)
	f(withPlain+"hush${directory:DIR:plain}", literal)
	f("ssl.key.password=hush", literal)
	f("ssl.key.password=${env:HOME}", literal)
	f("ssl.keystore.key=hush", literal)
	f("ssl.keystore.certificate.chain=-----BEGIN~PRIVATE~KEY-----hush", literal)
	f("sasl.aws.session.token=hush", literal)
	f(withOAuth+"https://u:hush@issuer/token", literal)

	f(withPlain+"${file:/etc/server.properties:sasl.jaas.config}", outside)
	f(withPlain+"${file:DIR/../etc/server.properties:a}", outside)
	f(withPlain+"${file:DIR-other/file:a}", outside)
	f(withPlain+"${file:properties:jaas}", outside)
	f(withPlain+"${directory:DIR:../etc/passwd}", "a file in it")
	f(withPlain+"${directory:DIR:..}", outside)
	f("security.protocol=SSL ssl.keystore.type=PEM ssl.keystore.location=/etc/broker.pem", outside)
	f(withOAuth+"file:/var/run/token", outside)
	f(withOAuth+"file:DIR/%2e%2e/token", outside)
	f(withOAuth+"https://issuer/token sasl.jaas.config=${directory:DIR:stores}"+client, outside)
	f(withOAuth+"HTTP://issuer/token"+client, "use https")

	f(withSASL+"sasl.mechanism=GSSAPI sasl.jaas.config=${directory:DIR:keytab}", "a mirror supports")
	f(withSASL+"sasl.kerberos.service.name=kafka", "a mirror supports")
	f("client.id=${directory:DIR:words}", "only secrets")
	f(withSASL+"sasl.mechanism=${directory:DIR:words}", "only secrets")
	f(withPlain+"${directory:DIR:words}", "want one login module")
	f(withPlain+"${directory:DIR:module}", "want one login module")
	f(withOAuth+"${directory:DIR:words}", "want a URL")
	f("security.protocol=SSL ssl.truststore.type=PEM ssl.truststore.certificates=${directory:DIR:words}", "ssl.truststore.certificates")
}

func TestWithoutSecretDirsNoFileIsRead(t *testing.T) {
	o := newMockSource(t, 0).options(parseProperties(withPlain + "${directory:DIR:plain}"))
	o.SecretDirs, o.ReadFile = nil, nil
	if err := Check(o); err == nil {
		t.Error("a reference was accepted")
	}
}

// requireTLS makes the source accept only client certificates of a new CA. It returns the properties for the mirror.
func (m *mockSource) requireTLS(hosts ...string) string {
	ca, err := certs.NewCA("test")
	if err != nil {
		m.t.Fatal(err)
	}
	cert, key, err := ca.Issue(certs.Leaf{Name: "both", Hosts: hosts})
	if err != nil {
		m.t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		m.t.Fatal(err)
	}
	m.tls = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	m.tls.ClientCAs.AppendCertsFromPEM(ca.CertPEM())
	m.files["ca"], m.files["cert"], m.files["key"] = string(ca.CertPEM()), string(cert), string(key)
	return " ssl.truststore.type=PEM ssl.truststore.location=DIR/ca ssl.keystore.type=PEM" +
		" ssl.keystore.key=${directory:DIR:key} ssl.keystore.certificate.chain=${directory:DIR:cert}"
}

func TestTLS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		c := m.connect(m.options(parseProperties("security.protocol=SSL" + m.requireTLS("b1"))))
		if err := c.Ping(t.Context(), 1); err != nil {
			t.Error(err)
		}
		if err := c.Ping(t.Context(), 2); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("got %v for a certificate of another host", err)
		}
	})
}

func TestEachConnectionRereadsTheSecret(t *testing.T) {
	f := func(words, before, after string) {
		bubble.Test(t, func(t *testing.T) {
			m := newMockSource(t, 2)
			m.files["secret"] = before + "first" + after
			c := m.connect(m.options(parseProperties(words)))
			mustMetadata(t, c, nil)
			m.change(func() { m.files["secret"] = before + "second" + after })
			if err := c.Ping(t.Context(), 2); err != nil {
				t.Fatal(err)
			}
			got := sent[*kmsg.SASLAuthenticateRequest](m)
			if len(got) != 2 || !strings.Contains(string(got[0].SASLAuthBytes), "first") || !strings.Contains(string(got[1].SASLAuthBytes), "second") {
				t.Errorf("%s: got %+v, want the first and then the second secret", words, got)
			}
		})
	}
	f(withPlain+"${directory:DIR:secret}", plainModule+`username="u" password="`, `";`)
	f(withOAuth+"file:DIR/secret", "", "\n")
}

func TestAWSIAM(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "BROKER")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hush")
	t.Setenv("AWS_SESSION_TOKEN", "")
	t.Setenv("AWS_REGION", "eu-west-1")
	f := func(words, wantID string, wantOthers bool) {
		bubble.Test(t, func(t *testing.T) {
			m := newMockSource(t, 1)
			m.listen(mskBroker)
			m.files["aws"] = "secret=hush"
			m.handle = func(_ kmsg.Request, resp kmsg.Response) wire.Message {
				if r, ok := resp.(*kmsg.SASLAuthenticateResponse); ok {
					r.SASLAuthBytes = []byte(`{"version":"2020_10_22"}`)
				}
				return resp
			}
			o := m.options(parseProperties(withIAM + words + m.requireTLS("b1", mskBroker)))
			o.Bootstrap = []string{mskBroker + ":9092"}
			c := m.connect(o)
			mustMetadata(t, c, nil)
			message := sent[*kmsg.SASLAuthenticateRequest](m)[0].SASLAuthBytes
			var got map[string]string
			if err := json.Unmarshal(message, &got); err != nil || got["host"] != mskBroker || len(got["x-amz-signature"]) != 64 ||
				got["x-amz-credential"] != wantID+"/20000101/eu-west-1/kafka-cluster/aws4_request" || strings.Contains(string(message), "hush") {
				t.Errorf("got %s, %v", message, err)
			}
			err := c.Ping(t.Context(), 1) // the source advertises a host outside Amazon MSK
			if n := len(sent[*kmsg.SASLAuthenticateRequest](m)); (err == nil) != wantOthers || (n == 2) != wantOthers {
				t.Errorf("%s: got %v and %d authentications", wantID, err, n)
			}
		})
	}
	f("sasl.aws.access.key.id=OWN sasl.aws.secret.access.key=${file:DIR/aws:secret}", "OWN", true)
	f("sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule~required;", "BROKER", false)

	rejected := func(words, host string) {
		t.Helper()
		o := newMockSource(t, 0).options(parseProperties(words))
		o.Bootstrap = []string{host + ":9098"}
		if Check(o) == nil {
			t.Errorf("%s: the broker's credentials would go to %s", words, host)
		}
	}
	rejected(withIAM+withSASL, mskBroker)
	rejected(withIAM+"sasl.aws.access.key.id=OWN", mskBroker)
	for _, host := range []string{"b1", mskBroker + ".example.com", "ec2-1-2-3-4.eu-west-1.compute.amazonaws.com", "a.kafka.s3.amazonaws.com"} {
		rejected(withIAM, host)
	}
}
