package kerberos

import (
	"crypto/sha256"
	"encoding/asn1"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	skew         = 5 * time.Minute // as in all of Kerberos
	seenCountMax = 500_000         // logins in twice the skew
)

// An Acceptor checks tickets with a keytab; it never talks to a KDC. All may use it at once.
type Acceptor struct {
	account
	rules rules

	// mu guards the replay cache. An authenticator is good for twice the skew, and stays at least so long.
	mu struct {
		sync.Mutex
		seen, older map[[16]byte]bool
		since       time.Time // of seen
	}
}

// NewAcceptor checks that the keytab has a key of the principal.
func NewAcceptor(o Options) (a *Acceptor, err error) {
	a = &Acceptor{}
	if a.account, err = newAccount(o); err != nil {
		return nil, err
	}
	if a.rules, err = parseRules(o.Config.List(RulesKey)); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Config.Name(RulesKey), err)
	}
	if _, err = a.key(0, ciphers...); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Config.FullName("sasl.jaas.config"), err)
	}
	return a, nil
}

// A Login is a client with a good ticket.
type Login struct {
	User  string // by the rules
	Reply []byte // the AP-REP, nil if the client wants none
	Offer []byte // of layers

	key types.EncryptionKey
}

// Finish checks the client's answer to Offer.
func (l *Login) Finish(token []byte) error { return initiator.verifyNoLayer(l.key, token) }

// Accept checks the first token of a client. (RFC 4120, 3.2.3)
func (a *Acceptor) Accept(token []byte, now time.Time) (l *Login, err error) {
	defer catch(&err)
	r, err := a.open(token)
	if err != nil {
		return nil, err
	}
	ticket, auth := r.Ticket.DecryptedEncPart, r.Authenticator
	l = &Login{key: ticket.Key}
	if auth.SubKey.KeyType != 0 {
		l.key = auth.SubKey
	}
	if err = check(ticket, auth, now); err == nil {
		l.User, err = a.rules.apply(ticket.CName.NameString, ticket.CRealm, a.realm)
	}
	if err == nil {
		err = a.remember(r.EncryptedAuthenticator.Cipher, now)
	}
	if err == nil && auth.Cksum.Checksum[flagsPosition]&gssapi.ContextFlagMutual != 0 {
		l.Reply, err = reply(ticket.Key, auth)
	}
	if err != nil {
		return nil, fmt.Errorf("%q: %w", ticket.CName.PrincipalNameString()+"@"+ticket.CRealm, err)
	}
	l.Offer, err = acceptor.signNoLayer(l.key, auth.SeqNumber)
	return l, err
}

func (a *Acceptor) open(token []byte) (r messages.APReq, err error) {
	if message, ok := unframe(apReqPrefix, token); !ok || r.Unmarshal(message) != nil {
		return r, errMalformed
	}
	key, err := a.key(r.Ticket.EncPart.KVNO, r.Ticket.EncPart.EType)
	switch {
	case err != nil:
		return r, err
	case r.Ticket.Decrypt(key) != nil:
		return r, fmt.Errorf("the key of %s does not open the ticket for %q", a.Entry.Option("principal"), r.Ticket.SName.PrincipalNameString())
	case r.DecryptAuthenticator(r.Ticket.DecryptedEncPart.Key) != nil:
		return r, errors.New("the client has not the key of its ticket")
	}
	return r, nil
}

func check(ticket messages.EncTicketPart, auth types.Authenticator, now time.Time) error {
	switch {
	case !auth.CName.Equal(ticket.CName) || auth.CRealm != ticket.CRealm:
		return errors.New("the authenticator is another's")
	case auth.Cksum.CksumType != chksumtype.GSSAPI || len(auth.Cksum.Checksum) < checksumSize:
		return errors.New("the authenticator is not for GSSAPI")
	case !isAES(ticket.Key.KeyType) || auth.SubKey.KeyType != 0 && !isAES(auth.SubKey.KeyType):
		return errors.New("the session key is not for AES")
	case now.Sub(auth.CTime).Abs() > skew:
		return errors.New("the clocks differ by more than five minutes")
	case ticket.StartTime.Sub(now) > skew || ticket.Flags.At(flags.Invalid) != 0:
		return errors.New("the ticket is not valid yet")
	case now.Sub(ticket.EndTime) > skew:
		return errors.New("the ticket has expired")
	}
	return nil
}

func (a *Acceptor) remember(authenticator []byte, now time.Time) error {
	sum := sha256.Sum256(authenticator)
	id := [16]byte(sum[:])
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.mu.since) > 2*skew {
		a.mu.older, a.mu.seen, a.mu.since = a.mu.seen, map[[16]byte]bool{}, now
	}
	switch {
	case a.mu.seen[id] || a.mu.older[id]:
		return errors.New("the request is a replay")
	case len(a.mu.seen) >= seenCountMax:
		return errors.New("too many logins to tell a replay")
	}
	a.mu.seen[id] = true
	return nil
}

// reply makes the AP-REP, which the library only reads. Both sides count from the client's sequence number, as they do without it.
func reply(key types.EncryptionKey, auth types.Authenticator) ([]byte, error) {
	part, err := asn1.MarshalWithParams(messages.EncAPRepPart{CTime: auth.CTime, Cusec: auth.Cusec, SequenceNumber: auth.SeqNumber}, "application,explicit,tag:27")
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(part, key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	message, err := asn1.MarshalWithParams(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed}, "application,explicit,tag:15")
	if err != nil {
		return nil, err
	}
	return frame(apRepPrefix, message)
}
