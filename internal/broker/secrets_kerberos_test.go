package broker

import (
	"context"
	"encoding/asn1"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Neither the keytab nor a ticket or its key is exposed, whether authentication succeeds or fails.
func TestSecretsOfKerberosStayHidden(t *testing.T) {
	runSecured(t, func(f *securedCluster) {
		s := &leakCheck{securedCluster: f, secrets: []string{"pw-of-admin"}}
		keys := s.newKeytab()
		file, err := keys.Marshal()
		f.Must(err)
		f.files.Store("keytab", file)
		b := f.start("SASL_SSL", withAuthorizer, "super.users=User:admin", "gregor.http.listener=n1:80", "gregor.http.token=scraper", "sasl.enabled.mechanisms=PLAIN,GSSAPI", "sasl.kerberos.service.name=kafka",
			`listener.name.l.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required keyTab="keytab" principal="kafka/n1@R";`)
		good := s.ticket(keys, time.Hour)
		s.wantAuthentication(good, true)
		s.wantAuthentication(good, false) // a replay
		s.wantAuthentication(s.ticket(keys, -time.Hour), false)
		s.wantAuthentication(s.ticket(s.newKeytab(), time.Hour), false)
		f.files.Store("keytab", file[:len(file)-1]) // the library's error message quotes the keytab
		s.wantAuthentication(s.ticket(keys, time.Hour), false)
		s.captureEndpoints(b, f.client(f.clientTLS(""), as("admin")), "scraper")
		s.wantText(`failed_authentication_total{listener="L"} 4`, s.logged())
		s.capturePanic(b)
		if shown, _ := s.stopAndDump(); len(shown) > 0 {
			t.Errorf("%q are shown", shown)
		}
	})
}

const kerberosCipher = etypeID.AES128_CTS_HMAC_SHA1_96

func (s *leakCheck) newKeytab() *keytab.Keytab {
	keys := keytab.New()
	s.Must(keys.AddEntry("kafka/n1", "R", s.newSecret(), time.Now(), 1, kerberosCipher))
	s.track(string(keys.Entries[0].Key.KeyValue))
	return keys
}

// A ticketLogin is a GSSAPI client that sends precomputed tokens.
type ticketLogin struct{ tokens [][]byte }

// ticket plays both the KDC and the client. It returns a mechanism whose ticket expires after period.
func (s *leakCheck) ticket(keys *keytab.Keytab, period time.Duration) sasl.Mechanism {
	ann, start, end := types.NewPrincipalName(1, "ann"), time.Now().Add(-2*time.Hour).UTC(), time.Now().Add(period).UTC()
	ticket, key, err := messages.NewTicket(ann, "R", types.NewPrincipalName(1, "kafka/n1"), "R", types.NewKrbFlags(), keys, kerberosCipher, 1, start, start, end, end)
	s.Must(err)
	s.secrets = append(s.secrets, string(key.KeyValue), string(ticket.EncPart.Cipher))
	auth, err := types.NewAuthenticator("R", ann)
	s.Must(err)
	auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: []byte{0: 16, 23: 0}}
	request, err := messages.NewAPReq(ticket, key, auth)
	s.Must(err)
	message, err := request.Marshal()
	s.Must(err)
	const prefix = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\x00" // RFC 4121, 4.1
	first, err := asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: slices.Concat([]byte(prefix), message)})
	noLayer, wrapErr := gssapi.NewInitiatorWrapToken([]byte{1, 0, 0, 0}, key)
	s.Must(errors.Join(err, wrapErr))
	last, err := noLayer.Marshal()
	s.Must(err)
	return ticketLogin{[][]byte{first, last}}
}

func (ticketLogin) Name() string { return "GSSAPI" }

func (l ticketLogin) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	return &ticketLogin{l.tokens[1:]}, l.tokens[0], nil
}

func (l *ticketLogin) Challenge([]byte) (done bool, token []byte, err error) {
	if len(l.tokens) == 0 {
		return true, nil, nil
	}
	token, l.tokens = l.tokens[0], l.tokens[1:]
	return false, token, nil
}
