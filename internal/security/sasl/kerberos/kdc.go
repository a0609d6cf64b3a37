package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	krb5 "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	kdcKey     = "gregor.sasl.kerberos.kdc"
	kdcTimeMax = 5 * time.Second // of one request to one KDC
)

// fetch gets a ticket-granting ticket, and with it one for the service. (RFC 4120, 3.1 and 3.3)
func (a account) fetch(ctx context.Context, service string) (t ticket, err error) {
	defer catch(&err)
	settings := &krb5.Config{LibDefaults: krb5.LibDefaults{
		DefaultTktEnctypeIDs: ciphers, DefaultTGSEnctypeIDs: ciphers, KDCDefaultOptions: types.NewKrbFlags(), NoAddresses: true, TicketLifetime: 24 * time.Hour,
	}}
	granting, err := a.fetchGranting(ctx, settings)
	if err != nil {
		return t, err
	}
	request, err := messages.NewTGSReq(a.name, a.realm, settings, granting.Ticket, granting.key, types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, service), false)
	if err != nil {
		return t, err
	}
	var answer messages.TGSRep
	if err := a.ask(ctx, request.Marshal, answer.Unmarshal); err != nil {
		return t, err
	}
	return ticketOf(request.ReqBody, answer.KDCRepFields, granting.key, keyusage.TGS_REP_ENCPART_SESSION_KEY)
}

func (a account) fetchGranting(ctx context.Context, settings *krb5.Config) (t ticket, err error) {
	key, err := a.key(0, ciphers...)
	if err != nil {
		return t, err
	}
	request, err := messages.NewASReqForTGT(a.realm, settings, a.name)
	if err != nil {
		return t, err
	}
	request.ReqBody.EType = append([]int32{key.KeyType}, ciphers...) // the KDC seals its answer with the first
	if request.PAData, err = preauthenticate(key); err != nil {
		return t, err
	}
	var answer messages.ASRep
	if err := a.ask(ctx, request.Marshal, answer.Unmarshal); err != nil {
		return t, err
	}
	return ticketOf(request.ReqBody, answer.KDCRepFields, key, keyusage.AS_REP_ENCPART)
}

func preauthenticate(key types.EncryptionKey) (types.PADataSequence, error) {
	now, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(now, key, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return nil, err
	}
	value, err := sealed.Marshal()
	return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value}}, err
}

// ticketOf believes only the sealed part of an answer.
func ticketOf(request messages.KDCReqBody, answer messages.KDCRepFields, key types.EncryptionKey, usage uint32) (ticket, error) {
	var part messages.EncKDCRepPart
	opened, err := crypto.DecryptEncPart(answer.EncPart, key, usage)
	if err != nil || part.Unmarshal(opened) != nil || part.Nonce != request.Nonce || !part.SName.Equal(request.SName) || part.SRealm != request.Realm || !isAES(part.Key.KeyType) {
		return ticket{}, errors.New("the answer of the KDC is not for this key or request")
	}
	answer.Ticket.SName = part.SName
	return ticket{answer.Ticket, part.Key, time.Now().Add(time.Until(part.EndTime) / 5 * 4), part.EndTime}, nil
}

// ask takes the first KDC that answers. The library makes an error of a refusal.
func (a account) ask(ctx context.Context, marshal func() ([]byte, error), unmarshal func([]byte) error) error {
	request, err := marshal()
	if err != nil {
		return err
	}
	for _, address := range a.Config.List(kdcKey) {
		answer, failure := a.send(ctx, address, request)
		if failure == nil {
			return unmarshal(answer)
		}
		err = errors.Join(err, failure)
	}
	return err
}

// send uses TCP, where a message has its size in front. (RFC 4120, 7.2.2)
func (a account) send(ctx context.Context, address string, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeMax)
	defer cancel()
	conn, err := a.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	answer := make([]byte, min(size, messageSizeMax))
	_, err = io.ReadFull(conn, answer)
	return answer, err
}
