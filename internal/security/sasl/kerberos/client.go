package kerberos

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	franzsasl "github.com/twmb/franz-go/pkg/sasl"
)

// A Client logs in with a keytab to brokers of its own realm. It is a Mechanism of franz-go's; all may use it at once.
type Client struct {
	account
	service string
	tickets sync.Map // of ticket by host
}

type ticket struct {
	messages.Ticket
	key            types.EncryptionKey
	renew, expires time.Time
}

// NewClient touches neither keytab nor KDC.
func NewClient(o Options) (franzsasl.Mechanism, error) {
	const serviceKey = "sasl.kerberos.service.name"
	a, err := newAccount(o)
	service := cmp.Or(o.Entry.Option("serviceName"), o.Config.String(serviceKey))
	switch {
	case err != nil:
		return nil, err
	case service == "":
		return nil, fmt.Errorf("%s is not set: want the first component of the brokers' principals, such as kafka", serviceKey)
	case len(o.Config.List(kdcKey)) == 0:
		return nil, fmt.Errorf("%s is not set: want host:port of the KDCs of %s; gregor reads no krb5.conf", kdcKey, a.realm)
	}
	return &Client{account: a, service: service}, nil
}

// Name implements Mechanism.
func (*Client) Name() string { return "GSSAPI" }

// Authenticate implements Mechanism. It asks for no AP-REP: the broker shows who it is by signing with a new subkey.
func (c *Client) Authenticate(ctx context.Context, address string) (franzsasl.Session, []byte, error) {
	host, _, _ := net.SplitHostPort(address)
	t, err := c.ticketFor(ctx, strings.ToLower(cmp.Or(host, address)))
	if err != nil {
		return nil, nil, err
	}
	auth, err := c.authenticator(t.key)
	if err != nil {
		return nil, nil, err
	}
	token, err := t.request(auth)
	return &session{auth: auth}, token, err
}

// ticketFor keeps a ticket for 80 % of its life, and to its end while no KDC answers.
func (c *Client) ticketFor(ctx context.Context, host string) (ticket, error) {
	kept, _ := c.tickets.Load(host)
	old, _ := kept.(ticket)
	if time.Now().Before(old.renew) {
		return old, nil
	}
	t, err := c.fetch(ctx, c.service+"/"+host)
	if err != nil {
		if time.Until(old.expires) < time.Minute {
			return t, fmt.Errorf("ticket of %s for %s/%s: %w", c.Entry.Option("principal"), c.service, host, err)
		}
		t, t.renew = old, time.Now().Add(time.Minute)
	}
	c.tickets.Store(host, t)
	return t, nil
}

func (a account) authenticator(key types.EncryptionKey) (types.Authenticator, error) {
	auth, err := types.NewAuthenticator(a.realm, a.name)
	if err == nil {
		auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: []byte{0: 16, flagsPosition: gssapi.ContextFlagInteg, checksumSize - 1: 0}}
		err = auth.GenerateSeqNumberAndSubKey(key.KeyType, len(key.KeyValue))
	}
	return auth, err
}

func (t ticket) request(auth types.Authenticator) ([]byte, error) {
	r, err := messages.NewAPReq(t.Ticket, t.key, auth)
	if err != nil {
		return nil, err
	}
	message, err := r.Marshal()
	if err != nil {
		return nil, err
	}
	return frame(apReqPrefix, message)
}

type session struct {
	auth     types.Authenticator
	answered bool
}

func (s *session) Challenge(offer []byte) (done bool, answer []byte, err error) {
	if s.answered {
		return true, nil, nil
	}
	if err := acceptor.verifyNoLayer(s.auth.SubKey, offer); err != nil {
		return false, nil, err
	}
	s.answered = true
	answer, err = initiator.signNoLayer(s.auth.SubKey, s.auth.SeqNumber)
	return false, answer, err
}
